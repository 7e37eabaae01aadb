"""Models of Pydantic 1 and 2 arrive as they were submitted."""
import dataclasses
import itertools
from datetime import date
from typing import Annotated, Any, Literal
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic import BaseModel, Field

import muster
from muster.testing import Fake

IS_V2 = hasattr(BaseModel, "model_dump")
needs_v2 = pytest.mark.skipif(not IS_V2, reason="Pydantic 1 has one kind of alias")


class Patch(BaseModel, extra="forbid", frozen=True):
    name: str = None  # may be left out, but not be null
    email: str | None = Field(None, alias="eMail")
    role: str = "user"
    id: UUID = Field(default_factory=uuid4)


class Cat(BaseModel):
    type: Literal["cat"] = "cat"
    name: str | None = None


class Dog(BaseModel, extra="allow"):
    type: Literal["dog"] = "dog"


@dataclasses.dataclass
class Box:
    patch: Patch


class Home(BaseModel):
    pet: Cat | Dog = Field(Cat(), discriminator="type")
    rooms: dict[int, list[Patch]] = {}
    pair: tuple[Patch, Cat] | None = None


class Push(BaseModel):
    keys: dict[str, str] = Field(alias="Keys")


class Pets(BaseModel):
    pets: list[Cat] = Field(alias="Pets")

    def __iter__(self):
        return iter(self.pets)


class InvalidDefaults(BaseModel):
    name: str = Field("", min_length=1)
    slug: pydantic.constr(to_lower=True) = "NONE"


def home_with_changed_default():
    home = Home()
    home.rooms[1] = [Patch(role="user")]
    return home


UNSET = [
    (Patch, Patch()), (Patch, Patch(name="a", eMail=None, role="user")), (Box, Box(Patch())),
    (list[Patch | None], [Patch(), None]), (dict[str, Cat | Dog], {"a": Dog(tricks=None)}),
    (Home, Home(pet=Dog(), rooms={2: [Patch(), Patch(eMail=None)]}, pair=(Patch(), Cat()))),
    (Home, home_with_changed_default()), (InvalidDefaults, InvalidDefaults()),
]
ALIASED = [(Push, Push(Keys={"a": "b"})), (Pets, Pets(Pets=[Cat(type="cat", name="a")]))]

if IS_V2:
    from pydantic import AliasChoices, AliasPath

    class User(BaseModel):
        user_id: int = Field(serialization_alias="userId")

    class Node(BaseModel, extra="allow"):
        size: int = Field(0, validation_alias="Size")
        child: "Node | None" = Field(None, serialization_alias="Child")

    class Aliases(BaseModel):
        both: User = Field(alias="Both")
        read: list[User] = Field(validation_alias="Read")
        apart: int = Field(validation_alias="in", serialization_alias="out")
        choice: int = Field(validation_alias=AliasChoices(AliasPath("c", "d"), "e"))
        last: str = Field(validation_alias=AliasPath("names", -1))
        second: str = Field(validation_alias=AliasPath("names", 1, "text"))

    class Generated(BaseModel, alias_generator=pydantic.AliasGenerator(None, str.upper, str.title)):
        users: dict[str, User]

    @pydantic.dataclasses.dataclass
    class Point:
        x: int = Field(serialization_alias="X")

    class Swapped(BaseModel, extra="forbid"):
        a: int = Field(serialization_alias="b")
        b: int = Field(serialization_alias="a")

    class Note(BaseModel):
        text: str | None = None

    class Shifted(BaseModel):
        name: str = Field("", validation_alias="display_name")
        login: str = Field("", validation_alias="name")

    class Post(BaseModel):
        note: Note
        author: str | None = Field(None, validation_alias=AliasPath("note", "author"))

    class ByName(BaseModel, populate_by_name=True):
        note: Note | None
        author: str = Field("", validation_alias=AliasPath("note", "author"))

    class Joined(BaseModel):
        type: Literal["joined"]
        data: User

    class Grown(BaseModel):
        type: Literal["grown"]
        data: Node

    def default_case(default, value):
        cls = pydantic.create_model("M", x=(type(value), Field(default, serialization_alias="X")))
        return cls, cls(x=value)

    def root_case(hint, value):
        return pydantic.RootModel[hint], pydantic.RootModel[hint](value)

    USER = User(user_id=7)
    ALIASED += [
        (Shifted, Shifted(display_name="Ada L", name="ada")), (Swapped, Swapped(a=1, b=2)),
        (Post, Post(note={"text": "a", "author": "b"})), default_case([], [1]),
        default_case({"a": 1}, {}), default_case(date.min, date.max),
        root_case(Grown | Joined, Joined(type="joined", data=USER)),
        root_case(dict[str, User], {"userId": USER}), (ByName, ByName(note=None, author="a")),
        (User, USER), (list[User], [USER]), (Generated, Generated(USERS={"a": USER})),
        (Aliases, Aliases(Both=USER, Read=[USER], e=2, names=[0, {"text": "b"}, "c"], **{"in": 1})),
        root_case(list[User], [USER]), root_case(Point, Point(1)),
        (Node, Node(Size=1, child=Node(Size=2, child=Node(Size=3, child=None, more=4)))),
    ]
    UNSET += [
        *ALIASED, default_case(0, 0), root_case(list[Box], [Box(Patch())]),
        root_case(set[Patch], {Patch(), Patch(role="user"), Patch(name="a")}),
        root_case(Cat | Note, Note()),
    ]


def describe(value):
    """The value with the classes and the set fields of all its models."""
    if isinstance(value, BaseModel):
        given = value.model_fields_set if IS_V2 else value.__fields_set__
        return type(value), given, describe(dict(BaseModel.__iter__(value)))
    if isinstance(value, (dict, Box)):
        return {key: describe(item) for key, item in getattr(value, "__dict__", value).items()}
    if isinstance(value, set):
        return {item: describe(item) for item in value}
    return [*map(describe, value)] if isinstance(value, (list, tuple)) else value


def make_job(hint, **options):
    """Returns a job that passes its argument through a step, and the values that it has seen."""
    seen = []

    def echo(value: hint) -> hint:
        def step(_key) -> hint:
            return value
        seen.extend([value, muster.current().steps.run("step", step)])
        return value
    return muster.Job(echo, "echo", {"max_attempts": 1}, **options), seen


@pytest.mark.parametrize("hint, value, keep_unset", [
    *((*case, True) for case in UNSET), *((*case, False) for case in ALIASED)])
def test_arguments_steps_and_results(hint, value, keep_unset):
    job, seen = make_job(hint, keep_unset=keep_unset)
    with Fake([job]):
        result = job.submit(value).result()
    assert describe([*seen, result]) == describe([value] * 3)


@pytest.mark.parametrize("first", [None, "Monday"])
def test_a_factory_that_gives_the_worker_another_value(first):
    today = first

    class Report(BaseModel):
        day: str | None = Field(default_factory=lambda: today)
    job, _ = make_job(Report, keep_unset=True)
    with Fake([job]):
        sent, today = job.submit(Report()), "Tuesday"
        assert describe(sent.result()) == (Report, set(), {"day": first})


def test_a_field_that_would_be_lost_is_refused():
    class Login(BaseModel):
        code: str = Field("", exclude=True)
    with pytest.raises(muster.InvalidError, match="code would not survive a JSON round trip"):
        make_job(Login, keep_unset=True)[0].prepare(Login(code="1234"))


def test_the_args_change_only_with_the_option():
    jobs = [make_job(Cat, keep_unset=keep)[0] for keep in (False, True)]
    assert [job.prepare(Cat()).args["value"] for job in jobs] == [
        {"type": "cat", "name": None}, {"type": "cat", "muster:unset": [".type"]}]
    for sender, worker in itertools.permutations(jobs):
        with Fake([worker]):
            assert sender.submit(Cat()).result() == Cat()


@needs_v2
def test_args_and_results_keep_their_serialization_aliases():
    assert make_job(Node)[0].prepare(Node()).args == {"value": {"size": 0, "Child": None}}
    for hint in Any, dict, User:
        def find() -> hint:
            return USER
        with Fake([job := muster.Job(find, "find")]):
            assert muster.wait_for(job.submit().id).result == {"userId": 7}


@needs_v2
def test_args_with_a_key_that_the_model_ignores():
    class Account(BaseModel):
        admin: bool = Field(False, validation_alias="x_admin")
    job, seen = make_job(Account)
    with Fake([job]):
        muster.prepare("echo", {"value": {"admin": True}}).submit().result()
    assert not seen[0].admin
    with pytest.raises(muster.InvalidError):
        job.prepare({"admin": True})


@needs_v2
def test_a_result_that_changes_keeps_its_unset_fields():
    class Report(InvalidDefaults):
        meta: dict[str, Any]
        mean: Annotated[float, pydantic.PlainSerializer(lambda mean: round(mean, 1))]

    def report() -> Report:
        return Report(meta={"id": uuid4()}, mean=1.23)
    with Fake([job := muster.Job(report, "report", keep_unset=True)]):
        assert job.submit().result().model_fields_set == {"meta", "mean"}


@needs_v2
def test_a_result_is_serialized_once():
    calls = []

    class Counted(BaseModel):
        size: Annotated[int, pydantic.PlainSerializer(calls.append)]

    def count() -> Counted:
        return Counted(size=1)
    with Fake([job := muster.Job(count, "count")]):
        muster.wait_for(job.submit().id)
    assert calls == [1]
