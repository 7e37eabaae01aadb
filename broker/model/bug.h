/* bug.h: the broker's message when one of its invariants is broken. The broker then stops as after
 * a failure of the store, without writing or sending what depends on the invariant. Unlike
 * assert(), these checks are in every build. Use CORE_CHECK() in the core, and store_misuse() in
 * the store. */
#ifndef BROKER_MODEL_BUG_H
#define BROKER_MODEL_BUG_H

#define BUG_TEXT(what)                                                                             \
    what ". This is a bug in muster, but no acknowledged data is lost: restart the broker "        \
         "and report this message"

/* The message about a wrong count in the store, which does not stop the broker. */
#define MISCOUNT_TEXT                                                                              \
    "a stored count is wrong, so figures may be off, and jobs of a group or batch may start too "  \
    "early or not at all. This is a bug in muster: report this message, with the output of "       \
    "musterd --verify"

#endif
