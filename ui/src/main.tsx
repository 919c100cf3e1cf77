import { QueryClientProvider } from '@tanstack/preact-query';
import { render } from 'preact';
import { Router } from 'wouter-preact';
import { App } from './App';
import { queryClient } from './lib/query';
import { routerOptions } from './lib/router';
import { applyStoredTheme } from './lib/theme';
import './styles/base.css';
import './styles/controls.css';
import './styles/layout.css';
import './styles/content.css';
import './styles/catalog.css';
import './styles/repository.css';
import './styles/image.css';
import './styles/vulnerabilities.css';
import './styles/cluster.css';
import './styles/signatures.css';
import './styles/history.css';
import './styles/namespaces.css';

applyStoredTheme();
render(
  <QueryClientProvider client={queryClient}>
    <Router {...routerOptions}>
      <App />
    </Router>
  </QueryClientProvider>,
  document.getElementById('app')!,
);
