import interLicence from '../../node_modules/@fontsource-variable/inter/LICENSE?raw';
import monoLicence from '../../node_modules/@fontsource-variable/jetbrains-mono/LICENSE?raw';
import queryLicence from '../../node_modules/@tanstack/query-core/LICENSE?raw';
import preactLicence from '../../node_modules/preact/LICENSE?raw';
import regexparamLicence from '../../node_modules/regexparam/license?raw';
import { Card, PropertyCard } from '../components/display';
import { useTitle } from '../lib/hooks';

const searches = new Map([
  ['api', 'Repositories whose name contains “api”'],
  ['team api', 'Repositories whose name contains both words'],
  ['team/api:1.', 'Tags of team/api that start with “1.”'],
  [':rc', 'Tags of all repositories that contain “rc”'],
  ['sha256:3f1a', 'Tags whose manifest, configuration or a layer has this digest'],
  ['81946312b6a9', 'The same for seven or more digits, unless a repository matches'],
  ['CVE-2024-3094', 'Tags that have this vulnerability'],
]);
const keys = new Map([
  ['/', 'Go to the search field'],
  ['↑ and ↓', 'Choose a suggestion'],
  ['Enter', 'Open the suggestion, or show all results'],
  ['Esc', 'Clear the search field, or close a dialog'],
]);
const licences = {
  Preact: preactLicence,
  'TanStack Query': queryLicence,
  wouter: 'Its authors have dedicated it to the public domain under the Unlicense.',
  regexparam: regexparamLicence,
  Inter: interLicence,
  'JetBrains Mono': monoLicence,
};

export function AboutPage() {
  useTitle('About');
  return (
    <>
      <h1>About</h1>
      <PropertyCard title="Search syntax" properties={searches} prose />
      <PropertyCard title="Keys" properties={keys} prose />
      <Card title="Licences of included software and fonts">
        <div class="card-body">
          {Object.entries(licences).map(([name, text]) => (
            <details key={name}>
              <summary>{name}</summary>
              <pre>{text}</pre>
            </details>
          ))}
        </div>
      </Card>
    </>
  );
}
