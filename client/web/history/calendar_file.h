/* calendar_file.h: keeps the calendar across restarts. The whole file is rewritten, and replaces
 * the old one once it is complete. */
#ifndef CLIENT_WEB_HISTORY_CALENDAR_FILE_H
#define CLIENT_WEB_HISTORY_CALENDAR_FILE_H

#include "client/web/history/calendar.h"

/* Adds the file's schedules to the calendar. A file that cannot be read is ignored, with a warning
 * in the log. */
void calendar_load(struct calendar *c, const char *path);
void calendar_save(const struct calendar *c, const char *path);

#endif
