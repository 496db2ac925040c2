"""Prints the public names of the package in the given folder, one per line. Imports nothing from it."""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

package = Path(sys.argv[1])


def statements(module: str) -> list[ast.stmt]:
    return ast.parse((package / f"{module}.py").read_text()).body


def find(module: str, name: str) -> tuple[str, ast.stmt] | None:
    """Follows relative imports to the definition."""
    for node in statements(module):
        if isinstance(node, ast.ImportFrom) and node.level == 1 and node.module:
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    return find(node.module, alias.name)
        elif name in defined(node):
            return module, node
    return None


def defined(node: ast.AST) -> list[str]:
    if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
        return [node.name]
    targets = node.targets if isinstance(node, ast.Assign) else [node.target] if isinstance(node, ast.AnnAssign) else []
    return [ast.unparse(target) for target in targets]


def is_public(name: str) -> bool:
    return not name.startswith("_") or (name.endswith("__") and name != "__slots__")


def members(module: str, node: ast.stmt) -> Iterator[str]:
    """Yields suffixes: `.member`, and `(parameter)` for each one that callers may pass by name."""
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        yield from (f"({each.arg})" for each in node.args.args + node.args.kwonlyargs if each.arg != "self")
    if not isinstance(node, ast.ClassDef):
        return
    for base in node.bases:
        if found := find(module, ast.unparse(base)):
            yield from members(*found)
    for child in node.body:
        for name in filter(is_public, defined(child)):
            yield f".{name}"
            yield from (f".{name}{suffix}" for suffix in members(module, child))
    for child in ast.walk(node):
        attributes = [name.removeprefix("self.") for name in defined(child) if name.startswith("self.")]
        yield from (f".{name}" for name in attributes if name.isidentifier() and is_public(name))


for path in package.glob("*.py"):
    if not is_public(path.stem):
        continue
    prefix = f"{package.name}.{path.stem}".removesuffix(".__init__")
    _, listing = find(path.stem, "__all__") or sys.exit(f"{path} has no __all__")
    for exported in ast.literal_eval(listing.value):
        definition = find(path.stem, exported) or sys.exit(f"{path} does not define {exported}")
        for suffix in ["", *members(*definition)]:
            print(f"{prefix}.{exported}{suffix}")
