// The fake's schedules, by name. As in muster, only a schedule's own source may change it.
import type { ScheduleEntry, ScheduleStore, Synced } from "../backend.js";
import { invalidError, MusterError } from "../errors.js";

export class FakeSchedules extends Map<string, ScheduleEntry> implements ScheduleStore {
  #checkOwner(source: string, name: string): void {
    const owner = this.get(name)?.source ?? source;
    if (owner !== source)
      throw new MusterError("owned", `schedule ${name} belongs to another source (${owner})`);
  }

  put(source: string, entries: Record<string, ScheduleEntry>): void {
    for (const name of Object.keys(entries)) this.#checkOwner(source, name);
    for (const [name, entry] of Object.entries(entries)) this.set(name, { ...entry, source });
  }

  remove(source: string, name: string): boolean {
    this.#checkOwner(source, name);
    return this.delete(name);
  }

  sync(source: string, entries: Record<string, ScheduleEntry>, allowEmpty: boolean): Synced {
    const schedules = Object.keys(entries);
    const own = [...this.keys()].filter((name) => this.get(name)?.source === source);
    const deleted = own.filter((name) => !schedules.includes(name));
    if (deleted.length && !schedules.length && !allowEmpty)
      throw invalidError(
        `syncing an empty set would delete all schedules from source ${source}; ` +
          "pass { allowEmpty: true } to confirm",
      );
    this.put(source, entries);
    for (const name of deleted) this.delete(name);
    return { schedules, deleted };
  }
}
