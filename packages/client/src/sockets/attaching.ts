import type { ClientError } from '../base/errors.js';
import { type Attachment, originNoticeIn } from '../base/origins.js';
import { refusalOf } from '../base/refusal.js';

/** Collects a socket's frames until the broker has told the origins of all topics. Nothing may be acknowledged or delivered before. */
export class Attaching {
  /** The frames that are not part of this exchange. */
  readonly early: (string | Uint8Array)[] = [];
  refusal: ClientError | undefined;
  readonly #url: string;
  readonly #origins: string[] = [];

  constructor(url: string) {
    this.#url = url;
  }

  /** Returns the attachment with its last frame. */
  received(data: string | Uint8Array): Attachment | undefined {
    const notice = originNoticeIn(data);
    if (notice !== undefined) this.#origins.push(notice.origin);
    else if (typeof data !== 'string' || !/^\{"(attached|refused)"/.test(data)) this.early.push(data);
    else {
      const { refused, isReset } = JSON.parse(data) as { refused?: { status: number; reason: string }; isReset: boolean };
      if (refused === undefined) return { origins: this.#origins, isReset };
      this.refusal = refusalOf(this.#url, refused.status, refused.reason);
    }
    return undefined;
  }
}
