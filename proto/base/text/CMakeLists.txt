# Text that people read and write.
target_sources(
  muster_base PRIVATE
  clean.c control_chars.c duration.c encoding_detect.c error_normalize.c help.c hex.c job_id.c
  lookalike.c name.c nearest.c search.c shell_word.c size.c timestamp.c utf8.c words.c)
