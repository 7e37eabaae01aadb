# --exec: a command for each job.
target_sources(
  muster_exec PRIVATE
  capture.c command.c exec.c exec_outcome.c exec_output.c exit_status.c log_out.c progress_text.c
  report_lines.c script_hints.c shell_syntax.c stack_trace.c terminal_line.c)
