import { Toast } from '@base-ui/react/toast';

const manager = Toast.createToastManager();

/** Tells what was done, for a few seconds. */
export function say(text: string): void {
  manager.add({ title: text, timeout: 5000 });
}

export function Toasts() {
  return (
    <Toast.Provider toastManager={manager}>
      <Toast.Portal>
        <Toast.Viewport className="toasts">
          <ToastList />
        </Toast.Viewport>
      </Toast.Portal>
    </Toast.Provider>
  );
}

function ToastList() {
  const { toasts } = Toast.useToastManager();
  return toasts.map((toast) => (
    <Toast.Root key={toast.id} toast={toast} className="toast">
      <Toast.Title render={<p />}>{toast.title}</Toast.Title>
    </Toast.Root>
  ));
}
