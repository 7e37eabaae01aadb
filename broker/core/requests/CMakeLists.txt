# What people ask and order.
target_sources(muster_core PRIVATE cancel_all.c figures.c logs.c on_drain.c orders.c requests.c
  revoke.c)
