// Runs billing.mjs as a BullMQ processor.
import billing from "./billing.mjs";

export default async (job) => billing[job.data.way]((row) => job.log(row));
