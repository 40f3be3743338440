"""A random project of LOCAL files in several stacks: its edits, its formae, and the files that it declares."""

import hashlib
import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

ROOT_VARIABLE = "PROJECT_FILES"
TARGETS = ("east", "west")
DIRECTORY = "(a directory)"
HEADER = """extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
"""


@dataclass(eq=False)
class Stack:
    position: int
    """A stack uses only those before it."""
    label: str
    target: str
    borrows_target: bool
    """It names the target that an earlier stack declares. Otherwise it declares the target too."""
    outputs: dict[str, Value] = field(default_factory=dict)

    @property
    def source(self) -> str:
        return f"stacks/{self.label}.pkl"


@dataclass(eq=False)
class File:
    number: int
    """A file refers only to older ones."""
    stack: Stack
    name: str
    content: Value
    suffix: Lookup | None = None
    """A part of its name, so that a new output replaces it."""
    inside: Stack | None = None
    """An earlier stack whose directory it is in. Only a declared dependency tells Formwork so."""
    alias: str | None = None

    @property
    def label(self) -> str:
        return f"f{self.number}"


@dataclass
class Reference:
    file: File
    attribute: str
    """`path` is known in the plan, and `sha256` only after the write."""


@dataclass
class Lookup:
    stack: Stack
    output: str


Value = str | Reference | Lookup


def evaluate(value: Value) -> str:
    match value:
        case Lookup(stack, output):
            return evaluate(stack.outputs[output])
        case Reference(file, "path"):
            return path_of(file)
        case Reference(file, _):
            return hashlib.sha256(evaluate(file.content).encode()).hexdigest()
    return str(value)


def path_of(file: File) -> str:
    directory = f"{file.inside.label}/" if file.inside else ""
    suffix = evaluate(file.suffix).replace("/", "-")[-8:] if file.suffix else ""
    return f"{directory}{file.name}{suffix}"


def expression(value: Value, user: Stack) -> str:
    match value:
        case Lookup(stack, output):
            return f'lookup.stack("{stack.label}").outputs.{output}'
        case Reference(file, attribute) if file.stack is user:
            return f"{file.label}.res.{attribute}"
        case Reference(file, attribute):
            return f'new fs.FileResolvable {{ label = "{file.label}"; stack = "{file.stack.label}" }}.{attribute}'
    return json.dumps(value)


def declaration(file: File) -> str:
    directory = f"{file.inside.label}/" if file.inside else ""
    suffix = f' + {expression(file.suffix, file.stack)}.replaceAll("/", "-").takeLast(8)' if file.suffix else ""
    alias = f'; alias = "{file.alias}"' if file.alias else ""
    path = f'"{directory}{file.name}"{suffix}'
    return f'local {file.label} = new fs.File {{ label = "{file.label}"{alias}; path = {path}; content = {expression(file.content, file.stack)} }}'


class Project:
    def __init__(self, dice: random.Random):
        self.dice = dice
        self.count = 0
        self.stacks: list[Stack] = []
        self.files: list[File] = []
        # The order of the labels, and so of the pattern's matches, is not that of the dependencies.
        self.unused_labels = dice.sample("abcdefgh", 8)
        for _ in range(dice.randint(2, 4)):
            self.add_stack()

    def next_number(self) -> int:
        self.count += 1
        return self.count

    def literal(self) -> str:
        return f"v{self.next_number()}"

    def lookups_for(self, user: Stack) -> list[Lookup]:
        return [Lookup(stack, output) for stack in self.stacks[: user.position] for output in stack.outputs]

    def draw_value(self, user: Stack, older_than: int) -> Value:
        files = [file for file in self.files if file.stack.position <= user.position and file.number < older_than]
        lookups = self.lookups_for(user)
        kind = self.dice.choice(("literal", "reference", "reference", "lookup", "lookup"))
        if kind == "lookup" and lookups:
            return self.dice.choice(lookups)
        if kind == "reference" and files:
            return Reference(self.dice.choice(files), self.dice.choice(("path", "sha256")))
        return self.literal()

    def uses(self) -> Iterator[tuple[Stack, Value]]:
        for file in self.files:
            yield file.stack, file.content
        for stack in self.stacks:
            yield from ((stack, value) for value in stack.outputs.values())

    def stop_using(self, is_gone: Callable[[Value], bool]) -> None:
        for file in self.files:
            if is_gone(file.content):
                file.content = self.literal()
            if file.suffix and is_gone(file.suffix):
                file.suffix = None
        for stack in self.stacks:
            stack.outputs = {name: self.literal() if is_gone(value) else value for name, value in stack.outputs.items()}

    def create_file(self, stack: Stack) -> File:
        number = self.next_number()
        file = File(number, stack, f"n{number}-", self.draw_value(stack, number))
        lookups = self.lookups_for(stack)
        neighbours = [other for other in self.stacks[: stack.position] if other.target == stack.target]
        if lookups and self.dice.random() < 0.2:
            file.suffix = self.dice.choice(lookups)
        if neighbours and self.dice.random() < 0.3:
            file.inside = self.dice.choice(neighbours)
        self.files.append(file)
        return file

    def create_output(self, stack: Stack) -> Lookup:
        number = self.next_number()
        stack.outputs[f"o{number}"] = self.draw_value(stack, number)
        return Lookup(stack, f"o{number}")

    # Each edit returns whether it has found something to change.

    def add_stack(self) -> bool:
        target = self.dice.choice(TARGETS)
        is_declared = any(stack.target == target for stack in self.stacks)
        stack = Stack(len(self.stacks), self.unused_labels.pop(), target, is_declared and self.dice.random() < 0.5)
        self.stacks.append(stack)
        for _ in range(self.dice.randint(1, 3)):
            self.create_file(stack)
        for _ in range(self.dice.randint(1, 2)):
            self.create_output(stack)
        return True

    def add_file(self) -> bool:
        self.create_file(self.dice.choice(self.stacks))
        return True

    def add_output_and_consumer(self) -> bool:
        upstream, consumer = sorted(self.dice.sample(self.stacks, 2), key=lambda stack: stack.position)
        lookup = self.create_output(upstream)
        self.create_file(consumer).content = lookup
        return True

    def change_content(self) -> bool:
        if not self.files:
            return False
        file = self.dice.choice(self.files)
        file.content = self.draw_value(file.stack, file.number)
        return True

    def change_output(self) -> bool:
        lookups = self.lookups_for(self.stacks[-1])
        if not lookups:
            return False
        lookup = self.dice.choice(lookups)
        lookup.stack.outputs[lookup.output] = self.draw_value(lookup.stack, self.next_number())
        return True

    def remove_output(self) -> bool:
        lookups = self.lookups_for(self.stacks[-1])
        if not lookups:
            return False
        lookup = self.dice.choice(lookups)
        del lookup.stack.outputs[lookup.output]
        self.stop_using(lambda value: value == lookup)
        return True

    def replace_file(self) -> bool:
        if not self.files:
            return False
        file = self.dice.choice(self.files)
        # A single apply cannot replace a file that it moves, while a later stack still refers to the old address.
        if file.alias:
            return False
        file.name = f"n{self.next_number()}-"
        return True

    def delete_file(self) -> bool:
        if not self.files:
            return False
        file = self.files.pop(self.dice.randrange(len(self.files)))
        self.stop_using(lambda value: isinstance(value, Reference) and value.file is file)
        return True

    def move_file(self) -> bool:
        moves = [(file, stack) for file in self.files for stack in self.stacks if self.can_move(file, stack)]
        if not moves:
            return False
        file, stack = self.dice.choice(moves)
        file.alias = f"{file.stack.label}/{file.label}"
        file.stack = stack
        return True

    def can_move(self, file: File, to: Stack) -> bool:
        """Whether the file could keep its object there, and every stack would still use only earlier ones."""
        if file.alias or to is file.stack or to.target != file.stack.target:
            return False
        earlier = [value.stack for value in (file.content, file.suffix) if isinstance(value, Lookup)]
        if file.inside:
            earlier.append(file.inside)
        if any(stack.position >= to.position for stack in earlier):
            return False
        if isinstance(file.content, Reference) and file.content.file.stack.position > to.position:
            return False
        users = [user for user, value in self.uses() if isinstance(value, Reference) and value.file is file]
        return all(user.position >= to.position for user in users)

    def edit(self) -> list[str]:
        """Makes some edits, and returns their names."""
        for file in self.files:
            file.alias = None
        edits = [
            self.add_stack,
            self.add_file,
            self.add_output_and_consumer,
            self.change_content,
            self.change_output,
            # Alone, a stack cannot delete the file behind an output that it removes while another has looked that up.
            self.dice.choice([self.remove_output, self.delete_file]),
            self.replace_file,
            self.move_file,
        ]
        return [edit.__name__ for edit in self.dice.sample(edits, self.dice.randint(2, 5)) if edit()]

    def forma(self, stack: Stack) -> str:
        files = [file for file in self.files if file.stack is stack]
        config = f'new target.Config {{ root = read("env:{ROOT_VARIABLE}") + "/{stack.target}" }}'
        target = f'new formae.Target {{ label = "{stack.target}"; config = {config} }}'
        if stack.borrows_target:
            target = f'new formae.TargetResolvable {{ label = "{stack.target}" }}'
        lines = [
            HEADER,
            *map(declaration, files),
            "forma {",
            f'  new formae.Stack {{ label = "{stack.label}" }}',
            f"  {target}",
            f'  new fs.Directory {{ label = "directory"; path = "{stack.label}" }}',
            *(f"  {file.label}" for file in files),
            "}",
            "outputs {",
            *(f"  {name} = {expression(value, stack)}" for name, value in stack.outputs.items()),
            "}\n",
        ]
        return "\n".join(lines)

    def sources(self) -> dict[str, str]:
        """The text of each file of the project."""
        listed: list[object] = []
        for stack in sorted(self.stacks, key=lambda stack: stack.label):
            after = sorted({file.inside.source for file in self.files if file.stack is stack and file.inside})
            if after:
                listed.append({"path": stack.source, "after": after})
        settings = {"id": "random", "formae": [*listed, "stacks/*.pkl"]}
        return {"formwork.json": json.dumps(settings)} | {stack.source: self.forma(stack) for stack in self.stacks}

    def listing(self) -> list[str]:
        lines = [f"{stack.target}/{stack.label} {DIRECTORY}" for stack in self.stacks]
        return sorted(lines + [f"{file.stack.target}/{path_of(file)} {evaluate(file.content)}" for file in self.files])

    def literal_files(self) -> dict[str, str]:
        """The contents of the files whose declarations have no reference and no lookup, by their paths."""
        return {
            f"{file.stack.target}/{path_of(file)}": file.content for file in self.files if isinstance(file.content, str) and not file.suffix
        }
