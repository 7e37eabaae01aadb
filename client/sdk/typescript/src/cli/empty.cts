// What the handlers import in place of `server-only`.
