"""Writes the part `config` of the Helm chart's schema from that of $HANSA_BINARY. Run it with ./dev reference."""

import json
import os

from release import ROOT, run

FILE = ROOT / 'deploy/helm/hansa/values.schema.json'
BEGIN = '    "config": {\n      "$comment": "./dev reference generates the text from here on.",\n'
ANNOTATIONS = {'$schema', '$comment', 'title', 'description', 'default'}
SHORT_OBJECT = 80  # Characters.


def constraints(schema):
    """Omits the texts, because Helm stores the schema in each revision of a release."""
    kept = {key: value for key, value in schema.items() if key not in ANNOTATIONS}
    for key in ('items', 'additionalProperties'):
        if isinstance(kept.get(key), dict):
            kept[key] = constraints(kept[key])
    if 'properties' in kept:
        kept['properties'] = {name: constraints(child) for name, child in kept['properties'].items()}
    return kept


def text_of(value, indent):
    """Returns JSON in which a short object takes one line."""
    compact = json.dumps(value)
    if not isinstance(value, dict) or len(compact) <= SHORT_OBJECT:
        return compact
    inner = indent + '  '
    members = ',\n'.join(f'{inner}{json.dumps(key)}: {text_of(child, inner)}' for key, child in value.items())
    return f'{{\n{members}\n{indent}}}'


def updated(text, program):
    generated = text_of(constraints(json.loads(run(program, 'schema'))), '    ').removeprefix('{\n')
    return text[: text.index(BEGIN)] + BEGIN + generated + '\n  }\n}\n'


if __name__ == '__main__':
    FILE.write_text(updated(FILE.read_text(), os.environ.get('HANSA_BINARY') or ROOT / 'build/quick/hansa'))
