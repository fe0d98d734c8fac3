/** A consumer whose window can change while it is connected. */
export interface ResizableWindow {
  /** Takes effect at once. Returns the number of slots in use, which may exceed the new size until messages are settled. */
  resizeWindow(size: number): number;
}
