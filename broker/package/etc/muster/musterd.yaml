# Settings for musterd, the broker; see muster.yaml(5). Commented-out lines show default values
# or examples. After a change, run
# runuser -u muster -- musterd --check-config /etc/muster/musterd.yaml and
# systemctl restart musterd. Running jobs continue during the restart.

# Where clients, workers and monitors connect: tcp://ADDRESS:PORT or ipc://PATH.
#frontend: tcp://127.0.0.1:7670
#backend: tcp://127.0.0.1:7671
#feed: tcp://127.0.0.1:7672

# To serve other machines, create keys with muster keygen (docs/security.md in /usr/share/doc/muster).
# Then set the broker's secret key (chown muster) and the file of accepted keys.
# systemctl reload rereads the accepted keys.
#key: /etc/muster/broker.key
#keys: /etc/muster/keys
# Maximum number of messages per second for each key, or 0 for no limit.
#key-rate: 100000
# Serve other machines without keys. Anyone who can connect has full access.
#insecure: false

# The data directory, on a local disk.
#data: /var/lib/muster
# Alternatively, store jobs in PostgreSQL so that another broker can take over.
# Follow "Setting it up" in docs/postgres.md.
#store: postgresql://muster@db.example.org/muster?passfile=/etc/muster/pgpass
# Start without jobs even though the data directory belongs to another store.
#new-store: false
# Number of recent jobs shown in that database's muster.jobs and muster.runs views.
#sql-views: 0
# Disable warnings about a missing standby or a takeover. Use this if a standby runs only during deploys.
#alone: false
# Disk space reserved for completing jobs; new jobs cannot use it.
#disk-reserve: 64MiB
# If a commit takes longer than this, muster health reports the broker as unhealthy.
#commit-limit: 1s
# The broker exits at this memory usage so that it can be restarted.
# Default: three quarters of the machine's memory.
#max-memory: 2GiB

# The heartbeat interval, and how long a worker can be silent before its jobs are reassigned.
#heartbeat: 1s
#lease: 10s
# A longer limit for workers that fall silent while their connection is open, as in a network stall.
#max-silence: 0s
# After a restart, how long running jobs wait for their workers to reconnect.
#restart-grace: 30s
# The fewest failures in a row before a worker's kind of job is left to other workers; 0: never.
#set-aside-after: 3

# Maximum size of a job's args or result.
#max-payload: 4MiB

# Retention limits for finished jobs. The oldest jobs are deleted when any limit is reached.
#retain-age: 7d
#retain-jobs: 100000
#retain-bytes: 256MiB
# Keep the args of finished jobs up to this size (0 keeps none). Unless you set this, args are dropped
# whenever throughput is so high that finished jobs are kept for less than a minute.
#retain-args: 4KiB
# Retention limits for parked jobs. By default, their age is not limited, and parked-bytes is a quarter
# of the filesystem.
#parked-age: 180d
#parked-bytes: 4GiB

# Brokers that share the load each need a unique number from 0 to 255. Never change it once there are jobs.
#shard: 0

# The format is text or json. The level is error, warn, info or debug.
#log-format: text
#log-level: info
