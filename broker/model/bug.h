/* bug.h: what the broker says when it finds one of its invariants broken. It stops as after a
 * failure of the store, without writing or sending what depends on it. Unlike assert(), these
 * checks are in every build. Pass the text to core_fail(), or use store_misuse(). */
#ifndef BROKER_MODEL_BUG_H
#define BROKER_MODEL_BUG_H

#define BUG_TEXT(what)                                                                             \
    what ". This is a bug in muster, and nothing acknowledged is lost: start the broker again, "   \
         "and report this message"

/* For a stored count, over which the broker does not stop. */
#define MISCOUNT_TEXT                                                                              \
    "a stored count is wrong, so figures may be off, and jobs of a group or batch may start too "  \
    "early or not at all. This is a bug in muster: report this message, with the output of "       \
    "musterd --verify"

#endif
