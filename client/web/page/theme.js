// Light or dark mode: the system's, unless the user has chosen the other.

const KEY = "muster-theme";
const dark = matchMedia("(prefers-color-scheme: dark)");

const systemTheme = () => (dark.matches ? "dark" : "light");

export const isDark = () => (document.documentElement.dataset.theme || systemTheme()) === "dark";

/** @param {string | null} theme */
function applyTheme(theme) {
  if (theme === "light" || theme === "dark") document.documentElement.dataset.theme = theme;
  else delete document.documentElement.dataset.theme;
}

/** Switches the theme, and stores it unless it is the system's. */
export function toggleDarkMode() {
  const wanted = isDark() ? "light" : "dark";
  const own = wanted === systemTheme() ? null : wanted;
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
