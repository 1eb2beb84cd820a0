import { appendFileSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import react from '@vitejs/plugin-react';
import { defineConfig, type Plugin } from 'vite';

const outDir = join(import.meta.dirname, '../dist');

/** Adds the fonts' licences to those of the libraries, and compresses the text files, which is how the binary holds and sends them. */
function compress(): Plugin {
  return {
    name: 'compress',
    apply: 'build',
    closeBundle() {
      const assets = join(outDir, 'assets');
      for (const font of ['ibm-plex-sans', 'ibm-plex-mono']) {
        const licence = readFileSync(join(import.meta.dirname, 'node_modules/@fontsource', font, 'LICENSE'), 'utf8');
        appendFileSync(join(assets, 'licenses.txt'), `\n## ${font} (OFL-1.1)\n\n${licence}`);
      }
      for (const name of readdirSync(assets).filter((file) => /\.(js|css|txt)$/.test(file))) {
        writeFileSync(join(assets, `${name}.gz`), gzipSync(readFileSync(join(assets, name)), { level: 9 }));
        rmSync(join(assets, name));
      }
    },
  };
}

export default defineConfig({
  base: './', // the server says where the page is, in its element base
  plugins: [react(), compress()],
  build: {
    outDir,
    emptyOutDir: true,
    assetsInlineLimit: 0, // the Content-Security-Policy allows no data: URLs
    cssCodeSplit: false,
    license: { fileName: 'assets/licenses.txt' },
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
  },
  server: { proxy: { '/api': process.env.CONSOLE ?? 'http://localhost:9021' } },
});
