# Settings of muster-worker; see muster.yaml(5). Lines that are commented out show the defaults, or
# examples. A worker needs a command for at least one kind of job. Then start it with
# systemctl enable --now muster-worker

# The broker's backend, or a list of several.
#broker: tcp://127.0.0.1:7671
# If the broker requires keys: this worker's secret key (chown muster-worker), and the broker's public key.
#key: /etc/muster/worker.key
#server-key: /etc/muster/broker.pub

# The queues to serve. Several can have weights: [mail:3, default].
#queue: default
# Serve the queues in the given order instead of by weight.
#strict: false

# Number of jobs to run at once. Default: the number of cores, or the CPU quota.
#slots: 4
# Queues with slots of their own, in addition to those above, which the other queues share.
#queue-slots: {video: 1, mail: 5}
# Name of the worker. Default: host name and process ID.
#name: worker-1

# How long running jobs may continue when the service is stopped or restarted.
#drain-timeout: 25s

# A command for each kind of job, run by /bin/sh in /var/lib/muster-worker; see muster-exec(7).
#exec:
#  word.count: wc -w
#  email.send: exec /opt/mail/send
# The same for commands that keep running and handle one job after the other, as lines of JSON.
#serve:
#  report.draw: exec /opt/reports/server.py

# Instead of these: an application that runs many jobs at once, with a library.
#app: exec node /opt/shop/jobs.js
# Number of its processes; slots are then for each of them.
#processes: 1
# Serve the queue default in addition to those that it names.
#with-default-queue: false
# A process that uses more memory is replaced after its jobs have ended. Default: no limit.
#max-memory: 512MiB
# Time that a process has for its stop hooks after its last job.
#stop-timeout: 5s
# For development, instead of app: where an application connects with $MUSTER_CHANNEL_TOKEN.
#app-listen: 127.0.0.1:7673
# For libraries that start the worker as their child: the socket to them.
#app-fd: 3

# Check the settings and exit; meant for the command line.
#only-check: false
