import { QueryClientProvider } from '@tanstack/react-query';
import { createRoot } from 'react-dom/client';
import { resumeSignIn } from './api/credentials.ts';
import { queries } from './api/queries.ts';
import { Console } from './console.tsx';
import './theme.css';
import './layout.css';
import './ui/parts.css';
import './ui/form-dialog.css';
import './pages/topics.css';
import './pages/topic.css';
import './pages/segments.css';
import './pages/administration.css';
import { applyTheme } from './ui/theme.ts';

applyTheme();
void resumeSignIn().then(() => render(null), render);

function render(signInFailure: Error | null): void {
  createRoot(document.getElementById('root') as HTMLElement).render(
    <QueryClientProvider client={queries}>
      <Console signInFailure={signInFailure} />
    </QueryClientProvider>,
  );
}
