// Compares the page's formats for numbers and times with those of Intl, in the time zone TZ:
// node text.js
import assert from "node:assert/strict";
import { dayOfMonth, formatCount, formatDate, formatHhMm, formatHhMmSs, formatProgress,
    formatWeekday, hasAllWords, setUtc } from "../../client/web/page/text.js";

const YEAR = 365.25 * 86400e3, STEP = 7 * 3600e3 + 1234567;
const numbers = new Intl.NumberFormat("en-US");

for (let number = 0; number < 1e15; number = number * 7 + 3)
    assert.equal(formatCount(number), numbers.format(number));

for (const [done, total, percent, shown] of [[4235, null, null, "4,235 rows"],
    [0, null, null, "0 rows"], [1, 4, 25, "1 of 4 rows"], [null, null, 0, "0 % rows"]])
    assert.equal(formatProgress({ done, total, percent, text: "rows" }), shown);

for (const [words, found] of [["", true], ["MAIL two", true], ["mail  three", false]])
    assert.equal(hasAllWords("Mail.send worker-two", words), found, words);

for (const utc of [false, true]) {
    const clock = options => {
        const format = new Intl.DateTimeFormat("en-GB", { ...options, hourCycle: "h23",
            timeZone: utc ? "UTC" : undefined });
        return time => format.format(time);
    };
    const date = clock({ day: "2-digit", month: "2-digit", year: "numeric" });
    const same = new Map([
        [time => formatDate(time).split("-").reverse().join("/"), date],
        [formatWeekday, clock({ weekday: "short" })],
        [dayOfMonth, clock({ day: "numeric" })],
        [formatHhMm, clock({ hour: "2-digit", minute: "2-digit" })],
        [formatHhMmSs, clock({ hour: "2-digit", minute: "2-digit", second: "2-digit" })],
    ]);
    setUtc(utc);
    for (let time = 50 * YEAR; time < 60 * YEAR; time += STEP)
        for (const [ours, theirs] of same) assert.equal(ours(time), theirs(time));
}
