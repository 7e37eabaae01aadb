"""Pairs of args with one idempotency key, and what becomes of the second job."""
NEW, DUPLICATE, CONFLICT = range(3)


def nest_json(inner, depth=31):
    for level in range(depth):
        inner = f'{{"long": {level}, "k": {inner}}}' if level % 2 else f"[{inner}]"
    return inner


SAME_JSON = [
    ('{"order": 7, "to": "Ada"}', '{"to":"Ada","order":7}'),
    ('[{"bb": {"yy": 1, "x": [2]}, "a": null}]', '[{"a": null, "bb": {"x": [2], "yy": 1}}]'),
    (nest_json('{"bb": 1, "a": 2}'), nest_json('{"a": 2, "bb": 1}')),
    ('{"é": "\\u00e4", "": true}', '{"": true, "\\u00e9": "ä"}'),
    ("1.0", "1"), ("1e2", "100"), ("-1E+2", "-100"), ("1.50", "1.5"), ("-0.0", "0"),
    ("1e-7", "0.0000001"), ("1e19", "10000000000000000000"), ("1e30", "10e29"),
    ("-9223372036854775808.0", "-9223372036854775808"),
]
OTHER_JSON = [
    ('{"a": 1, "b": 2}', '{"a": 2, "b": 1}'),
    ('{"a": "b"}', '{"b": "a"}'),
    ('{"a": "a", "b": "b"}', '{"a": "b", "b": "a"}'),
    ('{"a": {"x": 1}, "b": {"x": 2}}', '{"a": {"x": 2}, "b": {"x": 1}}'),
    ('{"a": {"b": 1}, "c": 2}', '{"a": {"b": 1, "c": 2}}'),
    ('{"a": 1}', '{"a": 1, "b": null}'),
    ('{"a": 1}', '["a", 1]'),
    (nest_json('{"a": 1}'), nest_json('{"a": 2}')),
    ("[1, 2]", "[2, 1]"), ("[[1], 2]", "[[1, 2]]"), ('["ab", "c"]', '["a", "bc"]'),
    ("[]", "{}"), ("[0]", "[0, 0]"), ("null", "false"), ("0", "false"), ("1", "true"),
    ("1", '"1"'), ("1", "1.5"), ("-1", "-1.5"), ("-1", "18446744073709551615"),
    ("9007199254740993", "9007199254740992.0"),
    ("18446744073709551615", "18446744073709551616.0"),
]


def keyed_arg_pairs_with_outcomes(same, other):
    """Yields a key, the first args, the second args, and the outcome of the second."""
    rows = [(*pair, DUPLICATE) for pair in same] + [(*pair, CONFLICT) for pair in other]
    for number, row in enumerate(rows):
        yield (f"key-{number}", *row)
