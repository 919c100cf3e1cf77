import { useState } from 'preact/hooks';

import { chosen } from '../lib/router';
import { storedText } from '../lib/storage';
import { pullCommands, type Pulled } from '../model/commands';
import type { Reference } from '../model/reference';
import { CopyField } from './Copy';

const preferredTool = storedText('localStorage', 'tool');

/** Returns the command with the tool that the user chose last. */
export function preferredPullCommand(content: Pulled, reference: Reference): string {
  const commands = pullCommands(content, reference);
  return commands[chosen(preferredTool.get(), commands)]!;
}

/** With `digest`, the user can pin the command to it. */
export function PullCommand({
  content,
  reference,
  digest,
}: {
  content: Pulled;
  reference: Reference;
  digest?: string;
}) {
  const [wanted, setWanted] = useState(preferredTool.get());
  const [pinned, setPinned] = useState(false);
  const commands = pullCommands(content, pinned ? { ...reference, digest } : reference);
  const tool = chosen(wanted, commands);
  function choose(name: string) {
    setWanted(name);
    preferredTool.set(name);
  }
  return (
    <div class="pull-command">
      <select aria-label="Tool" value={tool} onChange={(event) => choose(event.currentTarget.value)}>
        {Object.keys(commands).map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <CopyField text={commands[tool]!} what="the pull command" />
      {digest && reference.tag && (
        <label class="choice">
          <input type="checkbox" checked={pinned} onChange={() => setPinned(!pinned)} />
          By digest
        </label>
      )}
    </div>
  );
}
