import { render } from 'preact';
import { App } from './App';
import { applyStoredTheme } from './lib/theme';
import './styles/base.css';
import './styles/controls.css';
import './styles/layout.css';
import './styles/content.css';
import './styles/catalog.css';
import './styles/image.css';
import './styles/vulnerabilities.css';
import './styles/cluster.css';
import './styles/signatures.css';

applyStoredTheme();
render(<App />, document.getElementById('app')!);
