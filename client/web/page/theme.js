// Light or dark mode: the system's, unless the user has chosen the other.

const KEY = "muster-theme";
const dark = matchMedia("(prefers-color-scheme: dark)");

export const isDark = () => {
  const { theme } = document.documentElement.dataset;
  return theme ? theme === "dark" : dark.matches;
};

/** @param {string | null} theme */
function applyTheme(theme) {
  if (theme === "light" || theme === "dark") document.documentElement.dataset.theme = theme;
  else delete document.documentElement.dataset.theme;
}

/** Switches the theme, and stores it unless it is the system's. */
export function toggleDarkMode() {
  const wanted = isDark() ? "light" : "dark";
  const own = (wanted === "dark") !== dark.matches ? wanted : null;
  applyTheme(own);
  try {
    if (own) localStorage.setItem(KEY, own);
    else localStorage.removeItem(KEY);
  } catch {
    /* storage is forbidden: it holds until the page is loaded again */
  }
}

try {
  applyTheme(localStorage.getItem(KEY));
} catch {
  /* as above */
}
