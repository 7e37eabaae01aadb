# What --exec, --serve and --app share: a job's command, its output and reports, and its outcome.
target_sources(
  muster_exec PRIVATE
  capture.c command.c command_files.c exec_outcome.c exec_output.c exit_status.c log_out.c
  progress_text.c report_lines.c script_hints.c serve_line.c serve_outcome.c shell_words.c
  stack_trace.c terminal_line.c)
