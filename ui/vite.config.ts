import { defineConfig, type Plugin } from 'vite';

// The registry to which `npm start` forwards API requests.
const registry = process.env.HANSA_URL ?? 'http://127.0.0.1:5000';

// Fills in the settings that Hansa fills in when it serves the page itself.
const developmentSettings: Plugin = {
  name: 'development-settings',
  apply: 'serve',
  transformIndexHtml: (html) =>
    html.replace('{{prefix}}', '').replace('{{pages}}', 'all').replaceAll('"./src/', '"/src/'),
};

export default defineConfig({
  // Assets refer to each other by relative URLs, so that they work below any path prefix.
  base: './',
  plugins: [developmentSettings],
  build: {
    target: 'es2022',
    assetsInlineLimit: 0, // The content security policy forbids data: URLs.
    modulePreload: false,
    reportCompressedSize: false,
  },
  server: { proxy: { '/v2': registry, '/zot': registry }, fs: { allow: ['.', '../docs/how-to'] } },
});
