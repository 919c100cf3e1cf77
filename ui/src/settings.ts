// The settings that the server writes into index.html.

function setting(name: string): string {
  return document.querySelector<HTMLMetaElement>(`meta[name="hansa-${name}"]`)?.content ?? '';
}

/** The path of http.externalUrl, such as "/registry", or an empty string. */
export const prefix = setting('prefix');

/** Whether extensions.ui is off, so that only the cluster pages exist. */
export const clusterOnly = setting('pages') === 'cluster';
