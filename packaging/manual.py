"""Writes the manual page hansa(1)."""

import re

from release import SUMMARY

FILES = {
    '/etc/hansa/config.json': 'The configuration of the service hansa.service.',
    '/etc/default/hansa': 'Environment variables of the service, such as HANSA_JOIN. The file is optional.',
    '/etc/default/hansa-backup': 'DESTINATION, KEEP and credentials for the daily backups of hansa-backup.timer.',
    '/var/lib/hansa': 'The data directory of the service. Run commands as its owner, the user hansa.',
    '~/.config/hansa/logins.json': 'The logins and the default registry of hansa login.',
}


def escaped(text):
    text = text.replace('\\', r'\e').replace('-', r'\-').replace('`', r'\(ga').replace("'", r'\(aq')
    return re.sub(r'^\.', r'\\&.', text, flags=re.MULTILINE)


def item(term, description):
    return ['.TP', term, *([escaped(description)] if description else [])]


def details_of(text):
    """Indented lines are examples, whose second column becomes a paragraph so that it fits a terminal."""
    for paragraph in filter(None, text.split('\n\n')):
        yield '.PP'
        for line in paragraph.splitlines():
            if line.startswith('  '):
                example, *remark = re.split(r' {2,}', line.strip(), maxsplit=1)
                yield from item(rf'\fB{escaped(example)}\fR', ''.join(remark))
            else:
                yield escaped(line)


def body_of(command):
    for argument in command.arguments:
        yield from item(rf'\fI{escaped(argument.names[0])}\fR', argument.summary)
    for option in command.options:
        if '--help' not in option.names or len(command.path) == 1:
            names = ', '.join(rf'\fB{escaped(name)}\fR' for name in option.names)
            value = '|'.join(option.choices) or option.value
            yield from item(rf'{names} \fI{escaped(value)}\fR' if value else names, option.summary)
    yield from details_of(command.details)


def manual_page(root, release):
    lines = [
        f'.TH HANSA 1 {release.date:%Y-%m-%d} "Hansa {release.version}" "User Commands"',
        '.nh',
        '.ad l',
        '.SH NAME',
        rf'hansa \- {SUMMARY}',
        '.SH SYNOPSIS',
        escaped(root.usage),
        '.SH DESCRIPTION',
        escaped(root.summary + '.'),
        *body_of(root),
        '.SH COMMANDS',
    ]
    for command in list(root.walk())[1:]:
        aliases = f' It can also be called {", ".join(command.aliases)}.' if command.aliases else ''
        lines += [f'.SS "{escaped(command.usage)}"', escaped(f'{command.summary}.{aliases}'), *body_of(command)]
    lines.append('.SH FILES')
    for path, description in FILES.items():
        lines += item(rf'\fI{path}\fR', description)
    return '\n'.join(lines) + '\n'
