/* data_keys.h: where Celery keeps a task's ID and arguments. The lists are for items_include(). */
#ifndef CLIENT_WEB_CELERY_DATA_KEYS_H
#define CLIENT_WEB_CELERY_DATA_KEYS_H

#define CELERY_ID_PATH "celery.headers.id"
/* Celery describes a task's arguments under these keys, only for display. */
#define CELERY_DESCRIPTION_KEYS "argsrepr,kwargsrepr"
/* In a command's reply with safe=True, a task's args and kwargs are its argsrepr and kwargsrepr.
 * The result itself is text if the reply was truncated, perhaps between a key and its value. */
#define CELERY_DATA_AS_TEXT_KEYS "args,kwargs,result"

#endif
