"""Sends spooled lines. If a request is refused as a whole, it finds the lines that are to blame."""
from ..._option_rules import is_expiry_refusal
from ..failure import Failure
from ..http import Call
from ..outbox import BYTES_MAX, Answer, send_lines
from .line import expired_body

# No firewall objects to this line, and muster web refuses it without asking a broker.
_HARMLESS_LINE = b'{"kind":"","idempotency_key":"probe","args":null}'
_BAD_OR_TOO_LARGE = 400, 413


def find_general_failure(answers: list[Answer]) -> Failure | None:
    """Returns the first failure that any other job would get too."""
    for answer in answers:
        if isinstance(answer, Failure) and answer.concerns_all_jobs:
            return answer
    return None


def send_spooled(lines: list[bytes]) -> list[Answer]:
    """Returns an answer for each line. A job that cannot start in time is stored as expired."""
    answers = _send_to_any_url(lines)
    late = [index for index, answer in enumerate(answers) if is_expiry_refusal(answer)]
    if late:
        expired = [expired_body(lines[index]) for index in late]
        for index, answer in zip(late, _send_to_any_url(expired)):
            answers[index] = answer
    return answers


def _send_to_any_url(lines: list[bytes]) -> list[Answer]:
    call = Call(single_try=True)
    answers = _send_to_one_url(call, lines)
    while find_general_failure(answers) and call.fail_over():
        answers = _send_to_one_url(call, lines)
    return answers


def _send_to_one_url(call: Call, lines: list[bytes]) -> list[Answer]:
    answers = _post(call, lines)
    failure = answers[0]
    if not isinstance(failure, Failure):
        return answers

    if failure.is_from_proxy and failure.is_held:
        if _lets_other_jobs_through(call):
            return _send_halves(lines)  # a single line too, since the proxy may just have recovered
        failure.is_held = False
    elif len(lines) > 1 and failure.status in _BAD_OR_TOO_LARGE:
        return _send_halves(lines)
    return answers


def _lets_other_jobs_through(call: Call) -> bool:
    [answer] = _post(call, [_HARMLESS_LINE])
    return isinstance(answer, Failure) and answer.is_refused


def _send_halves(lines: list[bytes]) -> list[Answer]:
    middle = len(lines) // 2
    answers: list[Answer] = []
    for half in lines[:middle], lines[middle:]:
        failure = find_general_failure(answers)
        if failure:
            answers += [failure] * len(half)
        elif len(half) == 1:
            answers += _post(Call(single_try=True), half)
        elif half:
            answers += _send_to_one_url(Call(single_try=True), half)
    return answers


def _post(call: Call, lines: list[bytes]) -> list[Answer]:
    # Only the bulk route reads a line that is too long to its end, so that its refusal arrives.
    is_bulk = len(lines) > 1 or len(lines[0]) > BYTES_MAX
    return send_lines(call, lines, bulk=is_bulk, temporary_key=False)
