"""Tells why the condition of a wait was false, without evaluating any part of it twice.

The condition's file is compiled again, with a call around each operand that notes its value and
passes it on. A poll then runs this copy instead of the original, and its result counts:

    lambda: len(host.lines()) == 3
    lambda: NOTES.add("len(host.lines())", len(NOTES.add("host.lines()", host.lines()))) == 3

The copy shares the original's variables. If no faithful copy can be made, the original runs, and
the report has only its name and result. That happens if the file has changed since its import,
and for a function with an `assert`, which pytest has rewritten.
"""

import ast
import contextlib
import functools
import re
from pathlib import Path
from types import CodeType, FunctionType, MethodType

TESTS = Path(__file__).resolve().parents[2]
NOTES = "<the notes of this poll>"  # a constant in the copy, which each poll replaces by its Notes
SHOWN_CHARACTERS = 600  # of one value; not tuned
SAYS_NOTHING = re.compile(r"<(module |class |.* at 0x[0-9a-f]+>$)")


class Notes:
    """What one poll has seen. In a loop, an operand's last value wins."""

    def __init__(self):
        self.values, self.lambda_text = {}, None

    def add(self, text, value):
        self.values[text] = value
        return value

    def end_lambda(self, text, value):
        self.lambda_text = text
        return value


class Watched:
    """A condition whose `poll` remembers the operands' values for `report`."""

    def __init__(self, condition):
        self.condition, self.notes, self.result, self.code = condition, Notes(), None, None
        self.function = condition.__func__ if isinstance(condition, MethodType) else condition
        with contextlib.suppress(Exception):  # a wait must not fail because of its report
            if isinstance(self.function, FunctionType):
                self.code = noting_code(self.function.__code__,
                                        self.function.__globals__["__file__"])

    def poll(self):
        self.notes = Notes()
        self.result = (self.noting_copy() if self.code else self.condition)()
        return self.result

    def noting_copy(self):
        original = self.function
        copy = FunctionType(with_notes(self.code, self.notes), original.__globals__, None,
                            original.__defaults__, original.__closure__)
        copy.__kwdefaults__ = original.__kwdefaults__
        return copy if original is self.condition else MethodType(copy, self.condition.__self__)

    def report(self, what=""):
        """Describes the condition and its latest poll."""
        text = self.notes.lambda_text or name_of(self.condition)
        lines = [f"{what}: {text}" if what else text]
        for operand, value in list(self.notes.values.items()):
            if operand != text and not SAYS_NOTHING.match(value_text := shown(value)):
                lines.append(f"{operand} = {value_text}")
        return "\n  ".join([*lines, f"last seen {shown(self.result)}"])


def shown(value):
    try:
        text = repr(value)
    except Exception as error:
        return f"({type(value).__name__}, whose repr raises {type(error).__name__})"
    half = SHOWN_CHARACTERS // 2
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:half]} ... {text[-half:]}"


def name_of(condition):
    if isinstance(condition, functools.partial):
        return f"{name_of(condition.func)} with {shown(condition.args)}"
    if isinstance(condition, FunctionType):
        code = condition.__code__
        return f"{code.co_name}() at {Path(code.co_filename).name}:{code.co_firstlineno}"
    if hasattr(condition, "__self__"):
        owner = shown(condition.__self__)
        if SAYS_NOTHING.match(owner):
            owner = type(condition.__self__).__name__
        return f"{owner}.{condition.__name__}()"
    return shown(condition)


# --- the copy ---


@functools.cache
def noting_code(code, file):
    """Returns the code with notes, or None if it is not ours or differs from its source.

    In a copy of the checkout, pytest's saved bytecode still names the original's file."""
    path = Path(file).resolve()
    if TESTS not in path.parents:
        return None
    tree = ast.parse(path.read_bytes())
    plain = compile(tree, code.co_filename, "exec")
    for function in candidates(tree, code):
        if isinstance(function, ast.Lambda):
            text = ast.unparse(function.body)
            function.body = notes_call("end_lambda", text, noted(function.body))
        else:
            note_statements(function)
    noting = compile(tree, code.co_filename, "exec")
    # Notes add no functions, so both lists have the same order.
    for old, new in list(zip(all_code(plain), all_code(noting), strict=True)):
        if old.co_firstlineno >= code.co_firstlineno and unplaced(old) == unplaced(code):
            return new
    return None


def candidates(tree, code):
    """The functions that the code may come from. Its line alone does not tell: a line can have
    several lambdas, and pytest may move a lambda in an `assert` to the statement's first line."""
    line = code.co_firstlineno
    statement = next(node for node in tree.body if node.end_lineno >= line)
    return [node for node in ast.walk(statement)
            if isinstance(node, (ast.Lambda, ast.FunctionDef)) and node.lineno >= line
            and getattr(node, "name", "<lambda>") == code.co_name]


def unplaced(code):
    """The code without its lines and columns."""
    constants = [unplaced(one) if isinstance(one, CodeType) else one for one in code.co_consts]
    return code.replace(co_firstlineno=1, co_linetable=b"", co_consts=tuple(constants))


def all_code(code):
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from all_code(constant)


def with_notes(code, notes):
    def replaced(constant):
        if isinstance(constant, CodeType):
            return with_notes(constant, notes)
        return notes if isinstance(constant, str) and constant == NOTES else constant
    return code.replace(co_consts=tuple(map(replaced, code.co_consts)))


def note_statements(function):
    """Notes what a named function assigns, tests and returns."""
    for node in list(ast.walk(function)):
        if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
            node.value = notes_call("add", node.targets[0].id, node.value)
        elif isinstance(node, ast.If):
            node.test = noted(node.test)
        elif isinstance(node, ast.Return) and node.value:
            node.value = noted(node.value)


def noted(node):
    """Returns the expression with notes of the parts that explain its value."""
    text = ast.unparse(node)
    is_literal = not any(isinstance(part, ast.Name) for part in ast.walk(node))
    if is_literal or isinstance(node, (ast.Lambda, ast.Starred)):
        return node
    if isinstance(node, ast.BoolOp):
        node.values = [noted(value) for value in node.values]
    elif isinstance(node, ast.UnaryOp):
        node.operand = noted(node.operand)
    elif isinstance(node, ast.Compare):
        node.left, *node.comparators = map(noted, [node.left, *node.comparators])
    elif isinstance(node, ast.GeneratorExp):  # all() stops at the item that is to blame
        node.elt = noted(node.elt)
    else:
        if isinstance(node, ast.Call):
            node.args = [noted(argument) for argument in node.args]
            if isinstance(node.func, ast.Attribute):
                node.func.value = noted(node.func.value)
        return notes_call("add", text, node)
    return node


def notes_call(method, text, node):
    function = ast.Attribute(ast.Constant(NOTES), method, ast.Load())
    call = ast.Call(function, [ast.Constant(text), node], [])
    return ast.fix_missing_locations(ast.copy_location(call, node))
