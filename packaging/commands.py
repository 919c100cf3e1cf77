"""Reads the commands of a binary from its --help, so that the manual and the completions cannot differ from them."""
import dataclasses
import re

from release import run

DESCRIPTION_COLUMN = 30  # Of CLI11's formatter. A longer name has its description on the next line.
LIST_HEADINGS = ('Positionals:', 'Options:', 'Subcommands:')


@dataclasses.dataclass
class Parameter:
    """An option, or a positional argument."""
    names: list
    value: str  # The name of its value. Empty for a flag.
    choices: list
    summary: str


@dataclasses.dataclass
class Command:
    path: tuple  # Such as ('hansa', 'cluster', 'init').
    summary: str
    usage: str
    aliases: list
    arguments: list = dataclasses.field(default_factory=list)
    options: list = dataclasses.field(default_factory=list)
    commands: list = dataclasses.field(default_factory=list)
    details: str = ''

    def walk(self):
        yield self
        for command in self.commands:
            yield from command.walk()


def rows_of(lines):
    """Yields (name, description) for each row of a list. The lists of an option group are indented further."""
    column = DESCRIPTION_COLUMN
    for line, following in zip(lines, [*lines[1:], '']):
        text, indent = line.strip(), len(line) - len(line.lstrip())
        if text in LIST_HEADINGS:
            column = DESCRIPTION_COLUMN + indent
        elif not text or text.startswith('[') or indent >= column:
            continue
        elif following.startswith(' ' * column):
            yield text, following.strip()
        else:
            yield line[:column].strip(), line[column:]


def parameter_of(name, description):
    names, _, rest = name.partition(' ')
    value = re.match(r'(?!REQUIRED\b)[A-Z]+\b', rest)
    choices = re.search(r':\{(.*?)\}', rest)
    if variable := re.search(r'\(Env:(\w+)\)', rest):
        description += f' (default: ${variable[1]})'
    return Parameter(names.split(','), value[0] if value else '', choices[1].split(',') if choices else [], description)


def read_commands(binary, path=('hansa',), aliases=()):
    head, *paragraphs = run(binary, *path[1:], '--help').strip().split('\n\n')
    summary, usage = head.splitlines()
    command = Command(path, summary, usage.removeprefix('Usage: '), list(aliases))
    while paragraphs and paragraphs[0].startswith((*LIST_HEADINGS, '[Option Group')):
        lines = paragraphs.pop(0).splitlines()
        for name, description in rows_of(lines):
            if lines[0] == 'Subcommands:':
                first, *others = name.split(', ')
                command.commands.append(read_commands(binary, (*path, first), others))
            else:
                (command.options if name.startswith('-') else command.arguments).append(parameter_of(name, description))
    command.details = '\n\n'.join(paragraphs).strip()
    return command
