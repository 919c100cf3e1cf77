import { useEffect, useErrorBoundary, useRef } from 'preact/hooks';
import { Redirect } from 'wouter-preact';
import { Footer } from './components/Footer';
import { Header } from './components/Header';
import { LateIndexNotice } from './components/LateIndexNotice';
import { PartialAnswerNotice } from './components/PartialAnswerNotice';
import { ReadOnlyNotice } from './components/ReadOnlyNotice';
import { StandbyNotice } from './components/StandbyNotice';
import { Async, EmptyState } from './components/states';
import { Toasts } from './components/Toasts';
import { paths } from './lib/paths';
import { useLocation } from './lib/router';
import { useViewerQuery, ViewerContext } from './lib/viewer';
import { isOpenToAll, Routes } from './routes';

function CurrentPage({ path }: { path: string }) {
  const [error] = useErrorBoundary((thrown) => console.error(thrown));
  if (!error) return <Routes path={path} />;
  return (
    <EmptyState icon="alert" title="This page cannot be shown" heading="h1">
      <p>The page does not understand a response of the registry. Reload the page.</p>
    </EmptyState>
  );
}

export function App() {
  const { path, target } = useLocation();
  const viewer = useViewerQuery();
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(path);

  // Keyboard and screen reader users continue at the top of a new page, unless the page has taken the focus.
  useEffect(() => {
    if (shownPath.current !== path && !main.current?.contains(document.activeElement)) {
      main.current?.focus({ preventScroll: true });
    }
    shownPath.current = path;
  }, [path]);

  return (
    <ViewerContext.Provider value={viewer.data}>
      <a class="skip-link" href="#main">
        Skip to the content
      </a>
      <Header />
      <main id="main" class="page" tabIndex={-1} ref={main}>
        <LateIndexNotice path={path} />
        <PartialAnswerNotice path={path} />
        <ReadOnlyNotice reason={viewer.data?.caller?.readOnly} />
        <StandbyNotice path={path} primary={viewer.data?.caller?.primary} />
        <Async query={viewer}>
          {({ caller }) =>
            caller || isOpenToAll(path) ? (
              <CurrentPage key={path} path={path} />
            ) : (
              <Redirect to={paths.login(target)} replace />
            )
          }
        </Async>
      </main>
      <Footer />
      <Toasts />
    </ViewerContext.Provider>
  );
}
