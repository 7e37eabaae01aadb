"""Converts between a message of kombu and the args of a job, which are called its envelope.

An envelope has the message's other fields under "celery". A JSON body is stored as "args", "kwargs"
and "canvas", so that the page can show and hide its values. Any other body is stored compressed as
"body", and only Celery decodes it.
"""
import base64
import json
import re
import zlib
from contextlib import suppress
from typing import Any

from kombu.utils.json import dumps, loads

from .._errors import InvalidError
from .._options import NAME
from .._values import dump_lossless

Message = dict[str, Any]
Envelope = dict[str, Any]

JSON_CONTENT = {"content-type": "application/json", "content-encoding": "utf-8"}
_NO_CANVAS = dict.fromkeys(["callbacks", "errbacks", "chain", "chord"])
_BODY_MAX = 256 << 20  # bytes, uncompressed
_DIGITS_AS_ZEROS = str.maketrans("123456789", "0" * 9)
# Signs of values that muster may not store exactly. Finding them is faster than a walk or a regex.
_DOUBTFUL = "NaN", "Infinity", "0" * 19, "\\u0000", "\\ud"
_SURELY_SHALLOW = 28  # arrays and objects


def to_name(text: str) -> str:
    """Returns muster's name for a task or queue, since Celery allows any text."""
    if NAME.fullmatch(text):
        return text
    readable = re.sub(r"[^\w.:/-]", "_", text, flags=re.ASCII).lstrip("_.:/-")
    return f"{readable[:119]}-{zlib.crc32(text.encode(errors='replace')):08x}".lstrip("-")


def _parse_storable(text: str) -> Any:
    """Parses JSON in ASCII. Raises ValueError if muster would not store it exactly, as with NaN."""
    value, shape = json.loads(text), text.translate(_DIGITS_AS_ZEROS)
    if any(sign in shape for sign in _DOUBTFUL) or sum(map(text.count, "[{")) > _SURELY_SHALLOW:
        dump_lossless(value, Any, "the task", depth=1)
    return value


def _split_json_body(body: str | bytes) -> Envelope | None:
    with suppress(ValueError, RecursionError):
        text = body if isinstance(body, str) else body.decode()
        args, kwargs, canvas = parts = _parse_storable(text)
        if json.dumps(parts) == text:  # another encoder may have written more digits, for instance
            return {"args": args, "kwargs": kwargs} | (
                {} if canvas == _NO_CANVAS else {"canvas": canvas})
    return None


def _compress(body: str | bytes) -> str:
    data = body.encode() if isinstance(body, str) else body
    if len(data) > _BODY_MAX:
        raise InvalidError(f"the task has {len(data)} bytes; pass an ID or a file's name instead")
    return base64.b64encode(zlib.compress(data)).decode()


def _decompress(text: str) -> bytes:
    decompressor = zlib.decompressobj()
    body = decompressor.decompress(base64.b64decode(text), _BODY_MAX + 1)
    if not decompressor.eof:
        raise InvalidError(f"the task is cut off, or has more than {_BODY_MAX} bytes")
    return body


def pack(message: Message, *, compress: bool = False) -> Envelope:
    is_json = message["content-type"] == "application/json" and not compress
    parts = _split_json_body(message["body"]) if is_json else None
    text = dumps({key: value for key, value in message.items() if key != "body"})
    try:
        fields = _parse_storable(text)
    except ValueError:
        fields = _compress(text)
    return {**(parts or {"body": _compress(message["body"])}), "celery": fields}


def unpack(job: dict[str, Any]) -> Message:
    """Returns the message that a job runs next. A job from elsewhere needs only args or kwargs."""
    envelope = job.get("checkpoint") or job["args"] or {}
    if not isinstance(envelope, dict) or not envelope.keys() <= {
            "args", "kwargs", "canvas", "body", "celery", "retry_of"}:
        raise InvalidError('the args of a Celery task are like {"args": [1], "kwargs": {"a": 2}}')
    fields = envelope.get("celery", {})
    message = {**JSON_CONTENT, "queue": job["queue"],
               **loads(_decompress(fields) if isinstance(fields, str) else json.dumps(fields))}
    message["headers"] = {"task": job["kind"], "id": job["id"], **message.get("headers", {})}
    delivery_info = {"exchange": "", "routing_key": message["queue"]}
    message["properties"] = {"delivery_tag": job["id"], "delivery_info": delivery_info,
                             **message.get("properties", {})}
    if "body" in envelope:
        message["body"] = _decompress(envelope["body"])
    else:
        message["body"] = json.dumps([envelope.get("args", []), envelope.get("kwargs", {}),
                                      envelope.get("canvas", _NO_CANVAS)])
    return message
