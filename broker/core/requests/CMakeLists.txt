# What people ask and order.
target_sources(muster_core PRIVATE cancel_all.c figures.c logs.c orders.c requests.c)
