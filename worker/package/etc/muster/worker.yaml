# Settings for muster-worker; see muster.yaml(5). Commented-out lines show default values or
# examples. Configure a command for at least one kind of job, then start the worker with
# systemctl enable --now muster-worker

# The broker's backend, or a list of backends for several brokers.
#broker: tcp://127.0.0.1:7671
# If the broker requires keys, set this worker's secret key (chown muster-worker) and the broker's public key.
#key: /etc/muster/worker.key
#server-key: /etc/muster/broker.pub

# The queues to serve, with optional weights: [mail:3, default].
#queue: default
# Serve the queues in the given order instead of by weight.
#strict: false

# Number of jobs to run concurrently. Default: the number of cores, or the CPU quota.
#slots: 4
# Additional slots dedicated to specific queues. The other queues share the slots above.
#queue-slots: {video: 1, mail: 5}
# Name of the worker. Default: host name and process ID.
#name: worker-1

# How long running jobs may continue when the service is stopped or restarted.
#drain-timeout: 25s
# How long the worker keeps its jobs while the network stalls, up to 1h. Default: the broker decides.
#max-silence: 5m

# A command for each kind of job, run by /bin/sh in /var/lib/muster-worker; see muster-exec(7).
#exec:
#  word.count: wc -w
#  email.send: exec /opt/mail/send
# Give commands and scripts that use MUSTER_ARG an empty standard input instead of the args.
#no-stdin: true
# Persistent commands, which keep running and handle one job at a time, as lines of JSON.
#serve:
#  report.draw: exec /opt/reports/server.py

# Alternatively, an application that uses a muster library to run many jobs concurrently.
#app: exec node /opt/shop/jobs.js
# Number of application processes. The slots setting applies to each process.
#processes: 1
# Serve the default queue in addition to the application's own queues.
#with-default-queue: false
# A process that exceeds this memory limit is replaced after its jobs end. Default: no limit.
#max-memory: 512MiB
# Exit if the application fails on its first start, or takes longer to load. Default: keep retrying.
#load-timeout: 60s
# How long a process has to run its stop hooks after its last job.
#stop-timeout: 5s
# An alternative to app for development. The application connects here using $MUSTER_CHANNEL_TOKEN.
#app-listen: 127.0.0.1:7673
# The socket to the parent, for libraries that start the worker as a child process.
#app-fd: 3

# Check the settings and exit; meant for the command line.
#only-check: false
