"""Reads the commands of a binary from its --help, for the manual, the completions and the reference."""

import dataclasses
import functools
import re

from release import command_of, run

# help_text() in src/host/cli/parser.cc writes these. A long name has its description on the next line.
LIST_HEADING = re.compile(r'(Arguments|Options|Commands.*):\n')
ROW = re.compile(r'^  (\S.*?)\s{2,}(\S.*)$', re.MULTILINE)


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
    group: str  # The heading under which its parent lists it.
    arguments: list = dataclasses.field(default_factory=list)
    options: list = dataclasses.field(default_factory=list)
    commands: list = dataclasses.field(default_factory=list)
    details: str = ''

    def takes(self, name):
        return any(name in option.names for option in self.options)

    def walk(self):
        yield self
        for command in self.commands:
            yield from command.walk()


def parameter_of(term, description):
    """A term is like `-f,--file FILE`, `--keep source|target`, `--quota SIZE|none` or `--group NAME ...`."""
    names, _, value = term.partition(' ')
    choices = value.split()[0].split('|') if value[:1].islower() else []
    return Parameter(names.split(','), value, choices, description)


@functools.cache  # It runs the program for each command, and several packages need the result.
def read_commands(binary, path=('hansa',), aliases=(), group=''):
    head, *paragraphs = run(*command_of(binary), *path[1:], '--help').strip().split('\n\n')
    summary, usage = head.splitlines()
    command = Command(path, summary, usage.removeprefix('Usage: '), list(aliases), group)
    while not command.options:  # They are the last list.
        heading = LIST_HEADING.match(paragraphs[0])[1]
        for term, description in ROW.findall(paragraphs.pop(0)):
            if heading.startswith('Commands'):
                first, *others = term.split(', ')
                command.commands.append(read_commands(binary, (*path, first), tuple(others), heading))
            else:
                (command.options if heading == 'Options' else command.arguments).append(parameter_of(term, description))
    command.details = '\n\n'.join(paragraphs).strip()
    return command
