# The engine in a data directory.
target_sources(
  muster_store PRIVATE
  guard.c lmdb_check.c lmdb_file.c lock_file_space.c store_lmdb.c store_lmdb_space.c)
target_link_libraries(muster_store PRIVATE PkgConfig::LMDB)
