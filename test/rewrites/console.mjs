// Runs the editor's format function on the jobs from standard input. The working directory must be ui.
import { json } from 'node:stream/consumers';
import { createServer } from 'vite';

const vite = await createServer({ configFile: false, logLevel: 'silent', optimizeDeps: { noDiscovery: true }, server: { middlewareMode: true, ws: false, watch: null } });
const { format } = await vite.ssrLoadModule('/src/lib/lint/format.ts');
const jobs = await json(process.stdin);
for (const job of jobs) {
  job.Output = await format(job.Format, job.Base);
}
await vite.close();
console.log(JSON.stringify(jobs.filter((job) => job.Output !== undefined)));
