// One process runs all of these, because starting one costs more than the tests.
import "./library/values.js";
import "./library/bullmq-text.js";
import "./library/submit.js";
import "./library/spool.js";
import "./library/fake.js";
import "./library/steps.js";
import "./library/summary.js";
import "./library/worker.js";
import "./library/applications.js";
