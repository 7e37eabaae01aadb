#!/usr/bin/env node
// data.sync in JavaScript, for Node 18 or later. Args, result, table and checkpoint are those of
// sync.py, which explains them, so either program can continue where the other stopped. Node 18 has
// no SQLite module, so this uses the sqlite3 command.
"use strict";
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");

const { env } = process;
const args = JSON.parse(fs.readFileSync(0, "utf8"));
const job = quoteSql(env.MUSTER_JOB_ID ?? `by hand ${Date.now()}`);
let stopping = false;
process.on("SIGTERM", () => { stopping = true; });

async function sync() {
  let state = beginOrResumeRun();
  while (state.next !== null) {
    const page = await fetchJson(`${args.url}?after=${state.next}&limit=100`);
    state = { ...state, next: page.next, done: state.done + page.items.length };
    upsertItems(page.items); // a transaction; writing the same page again does no harm
    reportToWorker(`checkpoint ${JSON.stringify(state)}`);
    reportToWorker(`progress ${state.done}/${Math.max(state.done, page.total)} items`);
    if (stopping) process.exit(75); // not done yet: continue later; this is no failure
  }
  // All pages were read, so items not seen since the first one no longer exist.
  runSql(`DELETE FROM item WHERE walk < ${state.walk};
    UPDATE run SET gone = gone + changes() WHERE job = ${job}`);
  return runSql(RECORD)[0];
}

// Returns the checkpoint if it belongs to this table. Another machine may have another table.
function beginOrResumeRun() {
  let state = JSON.parse(env.MUSTER_CHECKPOINT ?? "null");
  if (!state || !runSql(`SELECT 1 FROM run WHERE job = ${job} AND walk = ${state.walk}`).length) {
    state = { walk: Date.now(), next: 0, done: 0 };
  }
  runSql(`INSERT INTO run (job, walk, started)
    VALUES (${job}, ${state.walk}, strftime('%Y-%m-%dT%H:%M:%SZ', 'now'))
    ON CONFLICT (job) DO UPDATE SET walk = excluded.walk, attempts = attempts + 1`);
  return state;
}

async function fetchJson(url) {
  const answer = await fetch(url, { signal: AbortSignal.timeout(20000) });
  if (!answer.ok) throw new Error(`HTTP Error ${answer.status}`);
  return answer.json();
}

// All items are passed as one JSON text, so that only one value needs quoting.
function upsertItems(items) {
  runSql(`INSERT INTO item
    SELECT json_extract(value, '$.id'), json_extract(value, '$.name'),
      json_extract(value, '$.price'), ${job}, ${job}, (SELECT max(walk) FROM run)
    FROM json_each(${quoteSql(JSON.stringify(items))}) WHERE true
    ON CONFLICT (id) DO UPDATE SET
      changed = iif((name, price) IS (excluded.name, excluded.price), changed, excluded.changed),
      name = excluded.name, price = excluded.price, walk = excluded.walk`);
}

// Runs SQL as one transaction, and returns its rows. setsid takes sqlite3 out of the job's process
// group, so that the worker's SIGTERM does not interrupt the page.
function runSql(text) {
  const command = ["sqlite3", "-bail", "-json", "-cmd", ".timeout 30000", args.table];
  const input = `BEGIN IMMEDIATE; ${text}; COMMIT;`;
  return JSON.parse(execFileSync("setsid", command, { input, encoding: "utf8" }) || "[]");
}

function quoteSql(text) {
  return `'${text.replaceAll("'", "''")}'`;
}

// Reports to the worker, or to the terminal if this was started by hand.
function reportToWorker(line) {
  if (env.MUSTER_CONTROL) fs.appendFileSync(env.MUSTER_CONTROL, `${line}\n`);
  else console.error(line);
}

const TABLES = `
CREATE TABLE IF NOT EXISTS item (id INTEGER PRIMARY KEY, name TEXT NOT NULL, price INTEGER NOT NULL,
  added TEXT, changed TEXT, -- by which job
  walk INTEGER);            -- the newest one through the API when it was seen last
CREATE TABLE IF NOT EXISTS run (job TEXT PRIMARY KEY, walk INTEGER, started TEXT,
  attempts INTEGER DEFAULT 1, errors INTEGER DEFAULT 0, last_error TEXT, gone INTEGER DEFAULT 0)`;
const RECORD = `
SELECT (SELECT count(*) FROM item) AS items,
  (SELECT count(*) FROM item WHERE added = job) AS new,
  (SELECT count(*) FROM item WHERE changed = job AND added <> job) AS changed,
  gone, attempts, errors, last_error, started,
  strftime('%s', 'now') - strftime('%s', started) AS seconds
FROM run WHERE job = ${job}`;

async function main() {
  if (!args.url || !args.table) {
    console.error('args need "url" and "table"');
    process.exit(65); // retrying cannot help
  }
  runSql(TABLES);
  try {
    console.log(JSON.stringify(await sync()));
  } catch (error) {
    runSql(`UPDATE run SET errors = errors + 1, last_error = ${quoteSql(error.message)}
      WHERE job = ${job}`);
    throw error;
  }
}

main().catch((error) => {
  console.error(error);         // with its stack, for the log
  console.error(error.message); // the last line becomes the attempt's error message
  process.exitCode = 1;
});
