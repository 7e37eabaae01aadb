// Runs billing.mjs with the TypeScript library.
import { job } from "muster-jobs";
import { work } from "muster-jobs/worker";
import billing from "./billing.mjs";

work([job("bill", { run: ({ way }, { log }) => billing[way](log) })]);
