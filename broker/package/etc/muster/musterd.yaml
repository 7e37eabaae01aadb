# Settings of musterd, the broker; see muster.yaml(5). Lines that are commented out show the defaults,
# or examples. After a change, run musterd --check-config /etc/muster/musterd.yaml and
# systemctl restart musterd. Running jobs continue during the restart.

# Where clients, workers and monitors connect: tcp://ADDRESS:PORT or ipc://PATH.
#frontend: tcp://127.0.0.1:7670
#backend: tcp://127.0.0.1:7671
#feed: tcp://127.0.0.1:7672

# To serve other machines, create keys with muster keygen (docs/security.md in /usr/share/doc/muster):
# the broker's secret key (chown muster), and the file of accepted keys, which systemctl reload rereads.
#key: /etc/muster/broker.key
#keys: /etc/muster/keys
# Maximum number of messages per second for each key; 0: no limit.
#key-rate: 100000
# Serve other machines without keys. Anyone who can connect has full access.
#insecure: false

# The data directory, on a local disk.
#data: /var/lib/muster
# Or a PostgreSQL database, so that another broker can take over. Prepare it with musterd --migrate.
#store: postgresql://muster@db.example.org/muster
# How many of the newest jobs the views muster.jobs and muster.runs in that database show.
#sql-views: 0
# If there is a standby only during deploys: no warnings of its absence or of a takeover.
#alone: false
# Disk space reserved for completing jobs; new jobs cannot use it.
#disk-reserve: 64MiB
# A commit that takes longer makes the broker unhealthy (muster health).
#commit-limit: 1s
# Memory use at which the broker exits to be restarted. Default: three quarters of the machine's memory.
#max-memory: 2GiB

# Interval of heartbeats, and the silence after which a worker's jobs run elsewhere.
#heartbeat: 1s
#lease: 10s
# After a restart, how long running jobs wait for their workers to reconnect.
#restart-grace: 30s

# Largest args or result of a job.
#max-payload: 256KiB

# How long and how many finished jobs are kept. The oldest are deleted when any limit is reached.
#retain-age: 7d
#retain-jobs: 100000
#retain-bytes: 256MiB
# Keep the args of finished jobs up to this size; 0: none. Unless this is set, they are left out
# while jobs finish so fast that they are kept for less than a minute.
#retain-args: 4KiB
# The same limits for parked jobs. Default of parked-bytes: a quarter of the filesystem.
#parked-age: 180d
#parked-bytes: 4GiB

# Brokers that share the load need different numbers, 0 to 255. Never change it once there are jobs.
#shard: 0

# text or json; error, warn, info or debug.
#log-format: text
#log-level: info
