// The configuration of an image, and the build steps that made its layers.
import { asList, asObject, asText, asTextMap, asTexts } from '../lib/untrusted';
import { parseJson, platformOf, type Descriptor } from './manifest';

export interface ImageConfig {
  readable: boolean;
  created: string;
  platform: string;
  /** How a container runs, by display name. Has only the settings that the image makes. */
  runtime: Map<string, string>;
  environment: Map<string, string>;
  labels: Map<string, string>;
  history: { command: string; hasLayer: boolean }[];
}

export interface BuildStep {
  /** A Dockerfile instruction such as "RUN", or empty if the step names none. */
  instruction: string;
  argument: string;
  layer?: Descriptor;
}

const instructions =
  /^(ADD|ARG|CMD|COPY|ENTRYPOINT|ENV|EXPOSE|HEALTHCHECK|LABEL|MAINTAINER|ONBUILD|RUN|SHELL|STOPSIGNAL|USER|VOLUME|WORKDIR)\s+(.*)$/s;
const shell = /^\/bin\/(?:ba)?sh -c\s+/;

const commandLine = (value: unknown) =>
  asTexts(value)
    .map((word) => (/^[^\s"']+$/.test(word) ? word : JSON.stringify(word)))
    .join(' ');

export function parseImageConfig(text: string | null): ImageConfig {
  const json = parseJson(text);
  const config = asObject(json?.config);
  const runtime: [string, string][] = [
    ['Entrypoint', commandLine(config.Entrypoint)],
    ['Command', commandLine(config.Cmd)],
    ['User', asText(config.User)],
    ['Working directory', asText(config.WorkingDir)],
    ['Ports', Object.keys(asObject(config.ExposedPorts)).join(', ')],
    ['Volumes', Object.keys(asObject(config.Volumes)).join(', ')],
    ['Health check', commandLine(asObject(config.Healthcheck).Test)],
    ['Stop signal', asText(config.StopSignal)],
  ];
  const variables = asTexts(config.Env).map((entry) => entry.split('='));
  return {
    readable: json !== undefined,
    created: asText(json?.created),
    platform: platformOf(json),
    runtime: new Map(runtime.filter(([, value]) => value)),
    environment: new Map(variables.map(([name = '', ...value]) => [name, value.join('=')])),
    labels: asTextMap(config.Labels),
    history: asList(json?.history)
      .map(asObject)
      .map((entry) => ({
        command: asText(entry.created_by) || asText(entry.comment),
        hasLayer: entry.empty_layer !== true,
      })),
  };
}

/** Recovers the Dockerfile line from the forms in which BuildKit, Buildah and the classic builder record it. */
function parseCommand(recorded: string): BuildStep {
  const command = recorded.replace(/ # buildkit$/, '').replace(/^\/bin\/sh -c #\(nop\)\s+/, '');
  const [, instruction = '', argument = command] = instructions.exec(command) ?? [];
  if (instruction && instruction !== 'RUN') return { instruction, argument };
  return { instruction: shell.test(argument) ? 'RUN' : instruction, argument: argument.replace(shell, '') };
}

/** Pairs the history with the layers. Each layer appears exactly once, however wrong the history is. */
export function buildSteps(config: ImageConfig, layers: Descriptor[]): BuildStep[] {
  let used = 0;
  const steps = config.history.map(({ command, hasLayer }) => ({
    ...parseCommand(command),
    layer: hasLayer ? layers[used++] : undefined,
  }));
  return [...steps, ...layers.slice(used).map((layer) => ({ instruction: '', argument: '', layer }))];
}
