// Formats numbers, durations and times.

const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

// Without Intl: its first use would hold up the first screen longer than all else on it.

/** Formats a whole number: "12,345". @param {number} number */
export const formatCount = (number) => String(number).replace(/\B(?=(\d{3})+$)/g, ",");

/** Formats a rate per second. @param {number} number */
export const formatRate = (number) =>
  number >= 100 ? formatCount(Math.round(number)) : number.toFixed(1);

/** "1 job", "2 jobs". @param {number} number @param {string} one @param {string} [many] */
export const pluralize = (number, one, many = `${one}s`) =>
  `${formatCount(number)} ${number === 1 ? one : many}`;

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** Splits a duration into number and unit: ["4.3", "min"]. @param {number} ms */
export function durationParts(ms) {
  const units = /** @type {[number, number, string][]} */ ([
    [SECOND, 1, "ms"],
    [MINUTE, SECOND, "s"],
    [HOUR, MINUTE, "min"],
    [2 * DAY, HOUR, "h"],
    [Infinity, DAY, "d"],
  ]);
  const [, size, unit] = units.find(([end]) => ms < end) ?? units[4];
  const number = Math.max(ms, 0) / size;
  if (number < 1) return ["<1", unit];
  const digits = unit !== "ms" && number < 9.95 ? 1 : 0;
  return [number.toFixed(digits).replace(/\.0$/, ""), unit];
}

/** Formats a duration: "4.3 min". @param {number} ms */
export const formatDuration = (ms) => durationParts(ms).join(" ");

/** @param {Progress} progress */
function formatProgressFigure({ done, total, percent }) {
  if (total) return `${formatCount(done ?? 0)} of ${formatCount(total)}`;
  if (typeof percent === "number") return `${Math.round(percent)} %`;
  if (typeof done === "number") return formatCount(done);
  return "";
}

/** "14,650 of 20,000 rows", "14,650 rows" or "73 %". @param {Progress | null} progress */
export function formatProgress(progress) {
  if (!progress) return "";
  return [formatProgressFigure(progress), progress.text].filter(Boolean).join(" ");
}

/** Whether a text has all of these words. @param {string} text @param {string} words */
export function hasAllWords(text, words) {
  const all = text.toLowerCase();
  return words
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}

// ---- clocks ----

/** The page shows the broker's time, not this machine's. */
const clock = { ahead: 0, utc: false };

try {
  clock.utc = localStorage.getItem("muster-utc") === "1";
} catch {
  /* storage is forbidden: then it is asked for each time */
}

export const brokerNow = () => Date.now() + clock.ahead;

/** Adjusts brokerNow() to the broker's time. @param {string} time */
export function syncToBrokerClock(time) {
  const ahead = Date.parse(time) - Date.now();
  if (Math.abs(ahead - clock.ahead) > SECOND) clock.ahead = ahead;
}

export const usesUtc = () => clock.utc;

/** @param {boolean} utc */
export function setUtc(utc) {
  clock.utc = utc;
  try {
    localStorage.setItem("muster-utc", utc ? "1" : "0");
  } catch {
    /* as above */
  }
}

export const NEAR_MS = 6 * DAY; // within this distance, the day of the week says enough
export const WEEKDAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
export const MONTHS = [
  "Jan",
  "Feb",
  "Mar",
  "Apr",
  "May",
  "Jun",
  "Jul",
  "Aug",
  "Sep",
  "Oct",
  "Nov",
  "Dec",
];

/** Shifts a time so that its UTC fields are those of the displayed zone.
 * @param {string | number} time */
function toDisplayZone(time) {
  const at = new Date(time);
  return clock.utc ? at : new Date(at.getTime() - at.getTimezoneOffset() * MINUTE);
}

/** Formats a date: "2026-12-22". @param {string | number} time */
export const formatDate = (time) => toDisplayZone(time).toISOString().slice(0, 10);

/** @param {string | number} time */
export const formatWeekday = (time) => WEEKDAYS[toDisplayZone(time).getUTCDay()];

/** @param {string | number} time */
export const dayOfMonth = (time) => String(toDisplayZone(time).getUTCDate());

/** "22 Dec". @param {string | number} time */
const formatDayMonth = (time) => `${dayOfMonth(time)} ${MONTHS[toDisplayZone(time).getUTCMonth()]}`;

/** "14:06". @param {string | number} time */
export const formatHhMm = (time) => toDisplayZone(time).toISOString().slice(11, 16);

/** "14:06:32". @param {string | number} time */
export const formatHhMmSs = (time) => toDisplayZone(time).toISOString().slice(11, 19);

/** @param {string | number} time */
const isToday = (time) => formatDate(time) === formatDate(brokerNow());

/** "14:06:32" today, "Thu 14:06" in the days around it, else "2 Dec 14:06", with the year if it is
 * more than half a year away.
 * @param {string | number} time @param {boolean} [short] without seconds */
export function formatTime(time, short = false) {
  const at = typeof time === "number" ? time : Date.parse(time);
  if (isToday(at)) return short ? formatHhMm(at) : formatHhMmSs(at);
  const distance = Math.abs(at - brokerNow());
  if (distance < NEAR_MS) return `${formatWeekday(at)} ${formatHhMm(at)}`;
  if (distance <= 183 * DAY) return `${formatDayMonth(at)} ${formatHhMm(at)}`;
  return `${formatDayMonth(at)} ${toDisplayZone(at).getUTCFullYear()} ${formatHhMm(at)}`;
}

/** To be compared with logs: "14:06:32" today, else "Tue 22 Dec 14:06:32". @param {string} time */
export function formatExactTime(time) {
  if (isToday(time)) return formatHhMmSs(time);
  return `${formatWeekday(time)} ${formatDayMonth(time)} ${formatHhMmSs(time)}`;
}

/** "Local time, UTC+5:30" */
export function timeZoneLabel() {
  if (clock.utc) return "UTC";
  const offset = -new Date().getTimezoneOffset();
  const sign = offset < 0 ? "−" : "+";
  const hours = Math.floor(Math.abs(offset) / 60);
  const minutes = Math.abs(offset) % 60;
  const label = `Local time, UTC${sign}${hours}`;
  return minutes ? `${label}:${minutes}` : label;
}

// ---- pictures of time ----

const STEPS = [
  1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800, 86400,
].map((step) => step * SECOND);

/** @param {number} time @param {number} step between labels, in ms */
function formatAxisLabel(time, step) {
  if (step >= DAY) return `${formatWeekday(time)} ${dayOfMonth(time)}`;
  if (step >= MINUTE) return formatHhMm(time);
  return formatHhMmSs(time);
}

/** Makes a time axis of six equal parts that begin at round times and cover the `ms` before `last`.
 * A part is at least `least` long, or a live chart would move all the time.
 * @param {number} ms
 * @param {number} [last]
 * @param {number} [least] */
export function makeTimeAxis(ms, last = brokerNow(), least = MINUTE) {
  const step = STEPS.find((one) => one >= least && one * 5 >= ms) ?? Math.ceil(ms / 5 / DAY) * DAY;
  const shift = clock.utc || step < HOUR ? 0 : new Date().getTimezoneOffset() * MINUTE;
  const end = (Math.floor((last - shift) / step) + 1) * step + shift;
  const begin = end - 6 * step;
  return {
    begin,
    end,
    step,
    labels: Array.from({ length: 6 }, (_, part) => formatAxisLabel(begin + part * step, step)),
    /** In percent of the width. @param {number} time */
    x: (time) => Math.min(Math.max((time - begin) / (end - begin), 0), 1) * 100,
  };
}

/** "0.6.0 (abc1234)", or as much of it as a broker or worker reports. @param {Stats | Worker} of */
export const describeVersion = ({ version, commit }) =>
  commit ? `${version} (${commit})` : (version ?? "");

/** Returns " of 25", or "" if the application decides how often to retry.
 * @param {Job} job */
export const ofMaxAttempts = ({ max_attempts: max, failures, failures_uncounted }) =>
  max < 1e6 && failures <= max && !failures_uncounted ? ` of ${formatCount(max)}` : "";
