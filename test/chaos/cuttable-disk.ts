import { execFileSync } from 'node:child_process';
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../cluster/processes.ts';

const gib = 1024 ** 3;
/** Node.js has no `ioctl`. This kills a process, then calls `EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`. */
const killAndShutDown = 'open(F, "<", $ARGV[0]) or die $!; kill "KILL", $ARGV[1]; $flags = pack("L", 2); ioctl(F, 0x8004587d, $flags) or die $!';

function run(command: string, ...words: string[]): string {
  return execFileSync(command, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], timeout: 120_000 });
}

/** An ext4 file system on a loop device. */
class Volume {
  readonly path: string;
  readonly #image: string;

  constructor(image: string, path: string, bytes: number) {
    this.path = path;
    this.#image = image;
    mkdirSync(path);
    writeFileSync(image, '');
    truncateSync(image, bytes);
    run('mkfs.ext4', '-q', '-b', '4096', image);
    this.mount();
  }

  mount(): void {
    run('mount', '-t', 'ext4', '-o', 'loop,errors=remount-ro', this.#image, this.path);
  }

  async unmount(): Promise<void> {
    run('umount', this.path);
    await until('the loop device is released', 30_000, () => run('losetup', '--associated', this.#image) === '');
  }
}

/**
 * A real file system whose power can be cut. Needs root, loop devices, e2fsprogs and Perl.
 *
 * Its image is a file on a second file system. That one's page cache acts as the drive's write cache, because a loop device
 * turns a flush into an `fsync` of its image. Shutting the second file system down without writeback therefore loses
 * the dirty pages of the first, and also direct writes that were not synced.
 */
export class CuttableDisk {
  readonly #drive: Volume;
  readonly #files: Volume;

  constructor(folder: string) {
    this.#drive = new Volume(join(folder, 'drive.image'), join(folder, 'drive'), 5 * gib);
    this.#files = new Volume(join(this.#drive.path, 'files.image'), join(folder, 'files'), 4 * gib);
    run('sync', '--file-system', this.#drive.path);
  }

  get path(): string {
    return this.#files.path;
  }

  /** The process is killed microseconds earlier, so that it cannot react to errors. Its running system calls race with the cut. */
  cutPower(pid: number): void {
    run('perl', '-e', killAndShutDown, this.#drive.path, String(pid));
  }

  /** Call it once no process uses the disk. */
  async restorePower(): Promise<void> {
    await this.#files.unmount();
    await this.#drive.unmount();
    this.#drive.mount();
    this.#files.mount();
  }
}
