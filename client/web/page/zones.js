// Dates and times in a schedule's own time zone. Where `zone` is null, the page's zone is used.

import { MINUTE, MONTHS, NEAR_MS, WEEKDAYS, brokerNow, formatTime, usesUtc } from "./text.js";

const BROWSER_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

export const displayedTimeZone = () => (usesUtc() ? "UTC" : BROWSER_ZONE);

/** "New York" for "America/New_York". @param {string} zone */
export const timeZoneCity = (zone) => zone.replace(/.*\//, "").replaceAll("_", " ");

const formats = /** @type {Map<string, Intl.DateTimeFormat | null>} */ (new Map());

/** Returns null if the browser does not know the zone. @param {string} timeZone */
function offsetFormat(timeZone) {
  try {
    if (!formats.has(timeZone))
      formats.set(
        timeZone,
        new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" }),
      );
  } catch {
    formats.set(timeZone, null);
  }
  return formats.get(timeZone);
}

/** Returns the zone of a schedule's cron expression, unless the page shows that zone anyway.
 * @param {Schedule} schedule */
export function ownZone({ entry }) {
  const zone = entry?.cron && entry.timezone;
  return zone && zone !== displayedTimeZone() && offsetFormat(zone) ? zone : null;
}

/** How far the zone's clocks are ahead of UTC. @param {number} time @param {string | null} zone */
function offsetMs(time, zone) {
  if (!zone) return usesUtc() ? 0 : -new Date(time).getTimezoneOffset() * MINUTE;
  const text = offsetFormat(zone)?.format(time) ?? "";
  const [, sign, hours, minutes] = /GMT([+-])(\d+):(\d+)/.exec(text) ?? [];
  return sign ? Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * MINUTE : 0;
}

/** "2026-12-22T14:06", as in a datetime-local input.
 * @param {string | number} time @param {string | null} zone */
export function toWallTime(time, zone) {
  const at = new Date(time).getTime();
  return new Date(at + offsetMs(at, zone)).toISOString().slice(0, 16);
}

/** The reverse of toWallTime(). @param {string} text @param {string | null} zone */
export function parseWallTime(text, zone) {
  const wall = Date.parse(`${text}Z`);
  if (Number.isNaN(wall)) return null;
  return new Date(wall - offsetMs(wall - offsetMs(wall, zone), zone)).toISOString();
}

/** "2026-12-22". @param {string | number} time @param {string | null} zone */
export const dateInZone = (time, zone) => toWallTime(time, zone).slice(0, 10);

/** Like formatTime(), but another zone's time always has its day and place: "Tue 09:00 Tokyo".
 * @param {string} time @param {string | null} zone @param {boolean} [short] */
export function formatTimeInZone(time, zone, short) {
  if (!zone) return formatTime(time, short);
  const wall = toWallTime(time, zone);
  const at = new Date(`${wall}Z`);
  const isNear = Math.abs(Date.parse(time) - brokerNow()) < NEAR_MS;
  const date = `${at.getUTCDate()} ${MONTHS[at.getUTCMonth()]} ${at.getUTCFullYear()}`;
  const seconds = new Date(time).getUTCSeconds();
  const clock = wall.slice(11) + (seconds && !short ? `:${String(seconds).padStart(2, "0")}` : "");
  return `${isNear ? WEEKDAYS[at.getUTCDay()] : date} ${clock} ${timeZoneCity(zone)}`;
}
