// A Postgres server for the checks of sources.
import { execFileSync, spawn } from 'node:child_process'
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { becomes, freePort } from './browser.mjs'

const debian = '/usr/lib/postgresql'

/** The folder with the programs of Postgres: that in LEAT_TEST_POSTGRES, or Debian's newest. Undefined if there is none. */
export function findPostgres() {
  const versions = existsSync(debian) ? readdirSync(debian).sort((a, b) => b - a) : []
  return [process.env.LEAT_TEST_POSTGRES ?? [], versions.map((version) => `${debian}/${version}/bin`)].flat().find((bin) => existsSync(`${bin}/initdb`))
}

/** Starts a server on a free port of the loopback interface. It ends with this process. */
export async function startPostgres(bin) {
  const folder = mkdtempSync(`${tmpdir()}/leat-postgres-`)
  const id = (flag) => Number(execFileSync('id', [flag, 'nobody']))
  const user = process.getuid() === 0 ? { uid: id('-u'), gid: id('-g') } : {} // Postgres refuses to run as root
  if (user.uid) chownSync(folder, user.uid, user.gid)
  const options = { ...user, cwd: folder, stdio: 'ignore' }
  execFileSync(`${bin}/initdb`, ['-A', 'trust', '-U', 'postgres', '-E', 'UTF8', '--no-locale', '--no-sync', 'data'], options)
  const port = await freePort()
  const url = `postgres://postgres@127.0.0.1:${port}/postgres`
  const settings = [`port=${port}`, 'listen_addresses=127.0.0.1', 'unix_socket_directories=', 'wal_level=logical', 'fsync=off'].flatMap((setting) => ['-c', setting])
  const sql = (text) => execFileSync(`${bin}/psql`, ['-XqAt', '-v', 'ON_ERROR_STOP=1', url], { input: text, stdio: 'pipe' }).toString().trim()
  const answers = () => {
    try {
      return sql('SELECT 1')
    } catch (error) {
      return String(error.stderr)
    }
  }
  let server
  const start = () => {
    server = spawn(`${bin}/postgres`, ['-D', 'data', ...settings], options)
    return becomes(answers, '1')
  }
  const stop = () => new Promise((done) => server.once('exit', done) && server.kill('SIGQUIT'))
  process.on('exit', () => {
    server.kill('SIGQUIT')
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  })
  await start()
  return { url, sql, start, stop }
}
