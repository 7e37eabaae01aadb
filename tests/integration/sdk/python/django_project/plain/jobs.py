"""An app without Django's tasks. test_django.py adds mail.py from the manual."""
from asgiref.sync import sync_to_async
from django.contrib.auth.models import User
from django.db import connection

import muster


@muster.job("query")
def query_and_lose_connection():
    [answer] = connection.cursor().execute("SELECT 7").fetchone()
    connection.connection.close()  # as after a restart of the database
    return answer


@muster.job("aquery")
async def aquery():
    return await sync_to_async(query_and_lose_connection.function)()


muster.job("decorated")(lambda: aquery())


@muster.job
async def count_users():
    return await User.objects.acount()
