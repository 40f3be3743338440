"""Reads the structure of HCL files, and the references in expressions. It shares no code with the translator that it judges."""

import re
from dataclasses import dataclass, field
from pathlib import Path

NAME = r"[A-Za-z_][\w-]*"
GAP = re.compile(r"(?:\s+|#[^\n]*|//[^\n]*|/\*.*?\*/)*", re.DOTALL)
COMMENT = re.compile(r"#[^\n]*|//[^\n]*|/\*.*?\*/", re.DOTALL)
HEREDOC = re.compile(rf"<<-?({NAME})\r?\n")
ASSIGNMENT = re.compile(rf'"?({NAME})"?[ \t]*=(?!=)[ \t]*')
HEADER = re.compile(rf'({NAME})((?:\s*(?:"[^"\n]*"|{NAME}))*?)\s*\{{')
REFERENCE = re.compile(rf"(?<![\w-])(?<![^.]\.)(?:resource\.)?(data\.{NAME}\.{NAME}|{NAME}\.{NAME})")

# A span of a file, and its new text.
Replacement = tuple[tuple[int, int], str]


class Unreadable(Exception):
    """A file that is not HCL."""


@dataclass
class Attribute:
    """`name = text`. In `code`, comments and the literal parts of strings are blanks."""

    name: str
    text: str
    code: str
    span: tuple[int, int]

    def literal(self) -> str:
        return self.text.strip().strip('"')

    def references(self) -> list[re.Match[str]]:
        """The starts of its traversals. The group of each is an address, such as `var.name` or `data.aws_region.current`."""
        return list(REFERENCE.finditer(self.code))


@dataclass
class Block:
    kind: str
    labels: list[str]
    path: Path
    span: tuple[int, int] = (0, 0)
    lines: range = range(0)
    attributes: dict[str, Attribute] = field(default_factory=dict)
    blocks: list[Block] = field(default_factory=list)

    @property
    def address(self) -> str:
        prefix = {"resource": [], "variable": ["var"]}.get(self.kind, [self.kind])
        return ".".join(prefix + self.labels)

    def of_kind(self, *kinds: str) -> list[Block]:
        return [block for block in self.blocks if block.kind in kinds]

    def callee(self, call: Block) -> Block:
        """The module that one of its calls names by a local path."""
        return read((self.path / call.attributes["source"].literal()).resolve())

    def warned_about(self, warnings: list[str]) -> set[str]:
        """The addresses of its blocks that have a line at which a warning points."""
        places = [place for warning in warnings if (place := re.match(r"(\S+\.tf):(\d+)", warning))]
        return {
            block.address
            for block in self.blocks
            for place in places
            if block.path.name == place[1] and int(place[2]) in block.lines
        }

    def all_attributes(self) -> list[Attribute]:
        """Its attributes, and those of the blocks inside it."""
        return [*self.attributes.values(), *(inner for block in self.blocks for inner in block.all_attributes())]


class Scanner:
    def __init__(self, path: Path, text: str):
        self.path = path
        self.text = text
        self.code = list(text)

    def fail(self, at: int) -> Unreadable:
        return Unreadable(f"{self.path}:{self.line(at)}: not HCL")

    def line(self, at: int) -> int:
        return self.text.count("\n", 0, at) + 1

    def blank(self, start: int, end: int) -> None:
        self.code[start:end] = " " * (end - start)

    def after_gap(self, at: int) -> int:
        gap = GAP.match(self.text, at)
        assert gap, "a gap may be empty"
        return gap.end()

    def body(self, block: Block, at: int) -> int:
        """Fills a block, and returns the position after its closing brace."""
        while (at := self.after_gap(at)) < len(self.text) and self.text[at] != "}":
            if assignment := ASSIGNMENT.match(self.text, at):
                start = assignment.end()
                end = self.expression(start, "\n}")
                name = assignment[1]
                block.attributes[name] = Attribute(name, self.text[start:end], "".join(self.code[start:end]), (at, end))
            elif header := HEADER.match(self.text, at):
                inner = Block(
                    header[1], [label.strip('"') for label in re.findall(rf'"[^"]*"|{NAME}', header[2])], self.path
                )
                end = self.body(inner, header.end())
                inner.span = (at, end)
                inner.lines = range(self.line(at), self.line(end) + 1)
                block.blocks.append(inner)
            else:
                raise self.fail(at)
            at = end
        return at + 1

    def expression(self, at: int, stops: str) -> int:
        """The position of the first of `stops` that is outside of brackets, strings and comments."""
        while at < len(self.text) and (character := self.text[at]) not in stops:
            if character in "([{":
                at = self.expression(at + 1, ")]}") + 1
            elif character == '"':
                at = self.template(at + 1, None) + 1
            elif character in "#/" and (comment := COMMENT.match(self.text, at)):
                self.blank(at, comment.end())
                at = comment.end()
            elif character == "<" and (heredoc := HEREDOC.match(self.text, at)):
                marker = re.compile(rf"^[ \t]*{heredoc[1]}[ \t\r]*$", re.MULTILINE).search(self.text, heredoc.end())
                if not marker:
                    raise self.fail(at)
                self.template(heredoc.end(), marker.start())
                at = marker.end()
            else:
                at += 1
        return at

    def template(self, at: int, end: int | None) -> int:
        """The end of a heredoc's text, or without `end` the position of a string's closing quote."""
        while at < (end or len(self.text)) and (end or self.text[at] != '"'):
            if self.text.startswith(("${", "%{"), at):
                at = self.expression(at + 2, "}") + 1
                continue
            is_escape = not end and self.text[at] == "\\"
            length = 3 if self.text.startswith(("$${", "%%{"), at) else 2 if is_escape else 1
            self.blank(at, at + length)
            at += length
        return at


def files(directory: Path) -> list[Path]:
    return sorted(path for path in directory.glob("*.tf") if path.is_file())


def read(directory: Path) -> Block:
    """A block that holds the blocks of all `.tf` files in a directory."""
    module = Block("module", [], directory)
    for path in files(directory):
        Scanner(path, path.read_text().removeprefix("\ufeff")).body(module, 0)
    return module


def rewrite(path: Path, edits: list[Replacement]) -> None:
    """Replaces spans of a file, and keeps the numbers of its lines. A link becomes a file."""
    text = path.read_text().removeprefix("\ufeff")
    for (start, end), new in sorted(edits, reverse=True):
        text = text[:start] + new + "\n" * text.count("\n", start, end) + text[end:]
    path.unlink()
    path.write_text(text)
