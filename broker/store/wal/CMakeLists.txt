# The write-ahead log in front of LMDB.
target_sources(muster_store PRIVATE stamp.c wal.c wal_file.c)
