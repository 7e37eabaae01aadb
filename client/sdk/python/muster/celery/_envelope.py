"""Converts between a message of kombu and the args of a job, which are called its envelope.

An envelope has the message's other fields under "celery". A JSON body is stored as "args", "kwargs"
and "canvas", so that the page can show and hide its values. Any other body is stored compressed as
"body", and only Celery decodes it.
"""
import base64
import json
import re
import zlib
from typing import Any

from kombu.utils.json import dumps, loads

from .._errors import InvalidError
from .._options import NAME
from .._values import dump_lossless

Message = dict[str, Any]
Envelope = dict[str, Any]

JSON_CONTENT = {"content-type": "application/json", "content-encoding": "utf-8"}
_ENVELOPE_KEYS = {"args", "kwargs", "canvas", "body", "celery", "retry_of"}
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
    checksum = zlib.crc32(text.encode(errors="replace"))
    return f"{readable[:119]}-{checksum:08x}".lstrip("-")


def _is_surely_storable(text: str) -> bool:
    shape = text.translate(_DIGITS_AS_ZEROS)
    if any(sign in shape for sign in _DOUBTFUL):
        return False
    containers = text.count("[") + text.count("{")
    return containers <= _SURELY_SHALLOW


def _parse_storable(text: str) -> Any:
    """Parses JSON in ASCII. Raises ValueError if muster would not store it exactly, as with NaN."""
    value = json.loads(text)
    if not _is_surely_storable(text):
        dump_lossless(value, Any, "the task", depth=1)
    return value


def _split_json_body(body: str | bytes) -> Envelope | None:
    """Returns None if the body could not be restored exactly from its parts."""
    try:
        text = body if isinstance(body, str) else body.decode()
        parts = _parse_storable(text)
        args, kwargs, canvas = parts
        if json.dumps(parts) != text:  # another encoder may have written more digits, for instance
            return None
    except (ValueError, RecursionError):
        return None

    envelope = {"args": args, "kwargs": kwargs}
    if canvas != _NO_CANVAS:
        envelope["canvas"] = canvas
    return envelope


def _compress(body: str | bytes) -> str:
    data = body.encode() if isinstance(body, str) else body
    if len(data) > _BODY_MAX:
        raise InvalidError(f"the task message is too large ({len(data)} bytes); store the data "
                           "elsewhere and pass a reference to it")
    return base64.b64encode(zlib.compress(data)).decode()


def _decompress(text: str) -> bytes:
    decompressor = zlib.decompressobj()
    body = decompressor.decompress(base64.b64decode(text), _BODY_MAX + 1)
    if not decompressor.eof:
        raise InvalidError(f"the task message is truncated or exceeds {_BODY_MAX} bytes")
    return body


def _pack_fields(message: Message) -> Any:
    """Returns all fields but the body, compressed if muster would not store them exactly."""
    text = dumps({key: value for key, value in message.items() if key != "body"})
    try:
        return _parse_storable(text)
    except ValueError:
        return _compress(text)


def _unpack_fields(envelope: Envelope) -> Any:
    fields = envelope.get("celery", {})
    if isinstance(fields, str):
        return loads(_decompress(fields))
    return loads(json.dumps(fields))  # kombu's loads() restores types such as datetime


def _unpack_body(envelope: Envelope) -> str | bytes:
    if "body" in envelope:
        return _decompress(envelope["body"])

    args = envelope.get("args", [])
    kwargs = envelope.get("kwargs", {})
    canvas = envelope.get("canvas", _NO_CANVAS)
    return json.dumps([args, kwargs, canvas])


def pack(message: Message, *, compress: bool = False) -> Envelope:
    parts = None
    if message["content-type"] == "application/json" and not compress:
        parts = _split_json_body(message["body"])
    fields = _pack_fields(message)

    if parts:
        return {**parts, "celery": fields}
    return {"body": _compress(message["body"]), "celery": fields}


def unpack(job: dict[str, Any]) -> Message:
    """Returns the message that a job runs next. A job from elsewhere needs only args or kwargs."""
    envelope = job.get("checkpoint") or job["args"] or {}
    if not isinstance(envelope, dict) or not _ENVELOPE_KEYS.issuperset(envelope):
        raise InvalidError(
            "invalid args for a Celery task; "
            'expected an object such as {"args": [1], "kwargs": {"a": 2}}')

    message = {**JSON_CONTENT, "queue": job["queue"], **_unpack_fields(envelope)}
    default_headers = {"task": job["kind"], "id": job["id"]}
    default_properties = {
        "delivery_tag": job["id"],
        "delivery_info": {"exchange": "", "routing_key": message["queue"]},
    }
    message["headers"] = {**default_headers, **message.get("headers", {})}
    message["properties"] = {**default_properties, **message.get("properties", {})}
    message["body"] = _unpack_body(envelope)
    return message
