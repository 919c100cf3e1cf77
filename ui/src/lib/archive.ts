// Reads single files from the layers of artifacts, which anybody may have pushed.
import { unpackTar } from 'modern-tar';
import { sizeText } from './format';

const maxUnpackedBytes = 32 * 1024 * 1024;

async function gunzip(packed: Blob): Promise<Blob> {
  let size = 0;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, output) {
      if ((size += chunk.length) <= maxUnpackedBytes) output.enqueue(chunk);
      else output.error();
    },
  });
  try {
    return await new Response(packed.stream().pipeThrough(new DecompressionStream('gzip')).pipeThrough(limit)).blob();
  } catch {
    throw new Error(`the archive is damaged, or unpacks to more than ${sizeText(maxUnpackedBytes)}`);
  }
}

/** Returns the text of the first file whose path matches, or null. The archive is a tar file, with or without gzip. */
export async function textInArchive(archive: Blob, path: RegExp): Promise<string | null> {
  const [first, second] = new Uint8Array(await archive.slice(0, 2).arrayBuffer());
  const plain = first === 0x1f && second === 0x8b ? await gunzip(archive) : archive;
  const [file] = await unpackTar(await plain.arrayBuffer(), {
    strict: true,
    filter: ({ name, type }) => type === 'file' && path.test(name),
  });
  return file ? new TextDecoder().decode(file.data) : null;
}
