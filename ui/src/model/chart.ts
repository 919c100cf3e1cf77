// The configuration of a Helm chart, which is its Chart.yaml as JSON.
import { asList, asObject, asText, asTexts } from '../lib/untrusted';
import { parseJson } from './manifest';

export interface Chart {
  /** By display name. Has only the fields that the chart sets. */
  details: Map<string, string>;
  dependencies: { name: string; version: string; repository: string }[];
}

export function parseChart(text: string | null): Chart {
  const json = parseJson(text) ?? {};
  const maintainers = asList(json.maintainers).map((person) => asText(asObject(person).name));
  const details: [string, string][] = [
    ['Name', asText(json.name)],
    ['Chart version', asText(json.version)],
    ['Application version', asText(json.appVersion)],
    ['Description', asText(json.description)],
    ['Type', asText(json.type)],
    ['Kubernetes versions', asText(json.kubeVersion)],
    ['Deprecated', json.deprecated === true ? 'yes' : ''],
    ['Home page', asText(json.home)],
    ['Source', asTexts(json.sources)[0] ?? ''],
    ['Maintainers', maintainers.filter(Boolean).join(', ')],
    ['Keywords', asTexts(json.keywords).join(', ')],
  ];
  return {
    details: new Map(details.filter(([, value]) => value)),
    dependencies: asList(json.dependencies)
      .map(asObject)
      .map(({ name, version, repository }) => ({
        name: asText(name),
        version: asText(version),
        repository: asText(repository),
      })),
  };
}
