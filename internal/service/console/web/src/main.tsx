import { QueryClientProvider } from '@tanstack/react-query';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { queries } from './lib/api';
import { App } from './shell/App';
import { finishLogin } from './shell/openid';
import { applyTheme } from './shell/theme';
import './ui/theme.css';
import './ui/ui.css';
import './shell/shell.css';

function render(loginError?: unknown): void {
  const root = document.getElementById('root');
  if (!root) return;

  createRoot(root).render(
    <StrictMode>
      <QueryClientProvider client={queries}>
        <App loginError={loginError} />
      </QueryClientProvider>
    </StrictMode>,
  );
}

applyTheme();
void finishLogin().then(render, render);
