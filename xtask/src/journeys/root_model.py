"""Random Terraform roots that read each other's states, and edits of them.

Each site has the directories `repository`, `states` and `files`, so all paths in the code are relative.
"""

import itertools
import os
import random
from dataclasses import dataclass, field

NAMES = ("network", "base", "data/main", "data/cache", "apps/web", "apps/api", "apps/eu/shop", "zone")
MOST_ROOTS = 6
# The start of each sensitive value.
SECRET = "hush-"
# The variable that names the block whose creation fails.
FAILING = "FAILING_BLOCK"
# The ways to read a state: a data source, a local value, a module with a fixed path, and one that is given the path.
STYLES = ("direct", "direct", "local", "module", "argument")


@dataclass
class Value:
    """An expression, and the objects and outputs that it names."""

    text: str
    needs: set[str] = field(default_factory=set)


@dataclass
class Block:
    """A resource or an output. It names only blocks of its root with lower numbers, and outputs of earlier roots."""

    number: int
    kind: str
    values: dict[str, Value] = field(default_factory=dict)

    @property
    def name(self) -> str:
        return f"{self.kind}_{self.number}"


OBJECTS = ("single", "each", "file")
OUTPUTS = ("text", "map", "secret")


@dataclass
class Root:
    path: str
    has_provider: bool
    has_state_inside: bool
    blocks: list[Block] = field(default_factory=list)
    styles: dict[str, str] = field(default_factory=dict)

    @property
    def label(self) -> str:
        return self.path.replace("/", "_")

    def of_kinds(self, kinds: tuple[str, ...]) -> list[Block]:
        return [block for block in self.blocks if block.kind in kinds]

    def state_place(self, workspace: str | None) -> str:
        """The path in a site of its state, or of the directory of its workspaces."""
        if self.has_state_inside:
            return f"repository/{self.path}/terraform.tfstate{'.d' if workspace else ''}"
        return f"states/{self.label}{'' if workspace else '.tfstate'}"

    def state_file(self, workspace: str | None) -> str:
        return self.state_place(workspace) + (f"/{workspace}/terraform.tfstate" if workspace else "")

    def way_to(self, place: str) -> str:
        return os.path.relpath(place, f"repository/{self.path}")


class Estate:
    """The roots, each after those that it may read."""

    def __init__(self, dice: random.Random):
        self.dice = dice
        self.numbers = itertools.count(1)
        self.workspace = dice.choice((None, None, "dev"))
        self.has_providers = dice.random() < 0.2
        self.is_chain = dice.random() < 0.3
        self.roots: list[Root] = []
        for position in range(dice.randint(2, MOST_ROOTS - 1)):
            self.add_root(position)

    def add_root(self, position: int) -> None:
        dice = self.dice
        path = dice.choice([name for name in NAMES if all(root.path != name for root in self.roots)])
        root = Root(path, has_provider=self.has_providers and dice.random() < 0.6, has_state_inside=dice.random() < 0.5)
        self.roots.insert(position, root)
        for kinds in [OBJECTS] * dice.randint(1, 3) + [OUTPUTS] * dice.randint(1, 3):
            self.add_block(root, kinds)
        self.connect(root)

    def add_block(self, root: Root, kinds: tuple[str, ...]) -> None:
        """The first kind is the most likely."""
        possible = [kind for kind in (kinds[0], *kinds) if kind != "file" or root.has_provider]
        block = Block(next(self.numbers), self.dice.choice(possible))
        keys = {"single": ("input", "triggers_replace"), "each": ("for_each",), "file": ("content",), "map": ("a", "b")}
        for key in keys.get(block.kind, ("value",)):
            self.draw(root, block, key)
        root.blocks.append(block)

    def connect(self, root: Root) -> None:
        """Makes a later root read an output of this one, if there is any."""
        later = self.roots[self.roots.index(root) + 1 :]
        if later:
            consumer = self.dice.choice(later)
            value = self.read(consumer, root, self.dice.choice(root.of_kinds(OUTPUTS)))
            consumer.blocks.append(Block(next(self.numbers), "single", {"input": value, "triggers_replace": self.literal()}))

    def literal(self, start: str = "v") -> Value:
        return Value(f'"{start}{next(self.numbers)}"')

    def draw(self, root: Root, block: Block, key: str) -> None:
        """Gives an attribute a new expression."""
        dice = self.dice
        earlier = self.roots[: self.roots.index(root)]
        upstreams = earlier[-1:] if self.is_chain else earlier
        outputs = [(upstream, output) for upstream in upstreams for output in upstream.of_kinds(OUTPUTS)]
        maps = [(upstream, output) for upstream, output in outputs if output.kind == "map"]
        objects = [other for other in root.of_kinds(("single", "each")) if other.number < block.number]
        if block.kind == "secret":
            value = self.literal(SECRET)
        elif key == "for_each" and maps:
            upstream, output = dice.choice(maps)
            value = Value(f"{self.outputs_of(root, upstream)}.{output.name}", {output.name})
        elif key == "for_each":
            value = Value(f"{{ {dice.choice('ab')} = {self.literal().text}, c = \"fixed\" }}")
        elif outputs and dice.random() < (0.7 if block.kind in OBJECTS else 0.3):
            value = self.read(root, *dice.choice(outputs))
        elif objects and dice.random() < 0.6:
            # A plan knows the `input`. It knows the `output` only without a change, and the `id` unless the object is new.
            other, attribute = dice.choice(objects), dice.choice(("input", "output", "id"))
            text = f"terraform_data.{other.name}.{attribute}"
            if other.kind == "each":
                text = f'join(",", [for own in terraform_data.{other.name} : own.{attribute}])'
            value = Value(text, {other.name})
        else:
            value = self.literal()
        block.values[key] = value

    def outputs_of(self, root: Root, upstream: Root) -> str:
        match root.styles.setdefault(upstream.label, self.dice.choice(STYLES)):
            case "direct":
                return f"data.terraform_remote_state.{upstream.label}.outputs"
            case "local":
                return f"local.{upstream.label}"
            case _:
                return f"module.{upstream.label}.outputs"

    def read(self, root: Root, upstream: Root, output: Block) -> Value:
        """A text that comes from an output."""
        outputs = self.outputs_of(root, upstream)
        if output.kind == "map":
            forms = [f"{outputs}.{output.name}.a", f"jsonencode({outputs}.{output.name})"]
        else:
            forms = [f"{outputs}.{output.name}", f'"in ${{{outputs}["{output.name}"]}}"', f'lookup({outputs}, "{output.name}", "none")']
        return Value(self.dice.choice(forms), {output.name})

    def remove(self, owner: Root, removed: Block) -> None:
        owner.blocks.remove(removed)
        for root in self.roots:
            for block in root.blocks:
                for key in [key for key, value in block.values.items() if removed.name in value.needs]:
                    self.draw(root, block, key)

    def edit(self) -> list[str]:
        """Makes some edits, and returns their kinds."""
        return [kind for _ in range(self.dice.randint(2, 5)) if (kind := self.edit_once())]

    def edit_once(self) -> str | None:
        dice = self.dice
        # Edits of early roots have the most effects.
        root = self.roots[min(dice.randrange(len(self.roots)) for _ in range(2))]
        noun, kinds = dice.choice((("object", OBJECTS), ("output", OUTPUTS)))
        blocks = root.of_kinds(kinds)
        block = dice.choice(blocks)
        match dice.choice(("add", "remove", "change", "change", "change", "root")):
            case "add":
                self.add_block(root, kinds)
                if noun == "output":
                    self.connect(root)
                return f"add {noun}"
            case "remove" if len(blocks) > 1:
                self.remove(root, block)
                return f"remove {noun}"
            case "change" if block.kind == "map" and dice.random() < 0.5:
                if not block.values.pop("b", None):
                    self.draw(root, block, "b")
                return "change keys"
            case "change":
                key = dice.choice(list(block.values))
                self.draw(root, block, key)
                return f"{'replace' if key in ('triggers_replace', 'content') else 'update'} {noun}"
            case "root" if len(self.roots) < MOST_ROOTS:
                self.add_root(dice.randint(0, len(self.roots)))
                return "add root"
        return None

    def upstreams(self, root: Root) -> list[Root]:
        needs = {name for block in root.blocks for value in block.values.values() for name in value.needs}
        return [other for other in self.roots if other is not root and any(block.name in needs for block in other.blocks)]

    def sources(self) -> dict[str, str]:
        """The files of the repository."""
        files = {".gitignore": "terraform.tfstate*\n"}
        for root in self.roots:
            place = "" if root.has_state_inside else self.setting(f'"{root.way_to(root.state_place(self.workspace))}"')
            provider = 'local = { source = "registry.terraform.io/hashicorp/local" }' if root.has_provider else ""
            parts = [f'terraform {{\n  backend "local" {{ {place} }}\n  required_providers {{\n    {provider}\n  }}\n}}\n']
            parts += [self.link(root, upstream, files) for upstream in self.upstreams(root)]
            parts += [code_of(root, block) for block in root.blocks]
            files[f"{root.path}/main.tf"] = "".join(parts)
        return files

    def setting(self, place: str) -> str:
        return f"{'workspace_dir' if self.workspace else 'path'} = {place}"

    def remote_state(self, name: str, place: str) -> str:
        workspace = "  workspace = terraform.workspace\n" if self.workspace else ""
        return f'data "terraform_remote_state" "{name}" {{\n  backend = "local"\n{workspace}  config = {{ {self.setting(place)} }}\n}}\n'

    def link(self, root: Root, upstream: Root, files: dict[str, str]) -> str:
        """The code that reads a state. A module for that is added to `files`."""
        name, style = upstream.label, root.styles[upstream.label]
        place = f'"{root.way_to(upstream.state_place(self.workspace))}"'
        if style == "direct":
            return self.remote_state(name, place)
        if style == "local":
            return self.remote_state(name, place) + f"locals {{ {name} = data.terraform_remote_state.{name}.outputs }}\n"
        if style == "module":
            module, code, argument = f"modules/{root.label}_reads_{name}", self.remote_state("this", place), ""
        else:
            module, code, argument = "modules/reader", 'variable "place" {}\n' + self.remote_state("this", "var.place"), f"  place = {place}\n"
        files[f"{module}/main.tf"] = code + 'output "outputs" { value = data.terraform_remote_state.this.outputs }\n'
        return f'module "{name}" {{\n  source = "{root.way_to(f"repository/{module}")}"\n{argument}}}\n'


def code_of(root: Root, block: Block) -> str:
    lines = [f"{key} = {value.text}" for key, value in block.values.items()]
    match block.kind:
        case "single" | "each":
            head = f'resource "terraform_data" "{block.name}"'
            lines += ["input = each.value"] * (block.kind == "each")
            lines.append(f'provisioner "local-exec" {{ command = "test x${FAILING} != x{block.name}" }}')
        case "file":
            head = f'resource "local_file" "{block.name}"'
            lines.append(f'filename = "{root.way_to(f"files/{block.name}")}"')
        case _:
            head = f'output "{block.name}"'
            if block.kind == "map":
                lines = [f"value = {{ {', '.join(lines)} }}"]
            lines += ["sensitive = true"] * (block.kind == "secret")
    return "\n  ".join([f"{head} {{", *lines]) + "\n}\n"
