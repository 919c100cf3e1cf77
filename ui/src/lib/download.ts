const keepUrlMs = 60_000;

/** Has the browser save `content` as a file. */
export function download(fileName: string, mediaType: string, content: string) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type: mediaType }));
  link.download = fileName;
  link.click();
  // Some browsers read the URL only after the click has returned.
  setTimeout(() => URL.revokeObjectURL(link.href), keepUrlMs);
}
