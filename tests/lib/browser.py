"""Drives a headless Chromium through chromium-driver, using the W3C WebDriver protocol over plain HTTP."""

import http.client
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

import hansa_testing

START_SECONDS = 30
WAIT_SECONDS = 30
DIRECTORIES = '/usr/bin:/usr/lib/chromium'  # where Debian installs the programs
# The same engine without a browser's window. Its script in /usr/bin forks, so the driver could not end the browser.
HEADLESS_SHELL = '/usr/lib/chromium/chromium-headless-shell'


class Browser:
    """A browser with its own empty profile. Use it as a context manager, or call start() and stop()."""

    def __init__(self):
        path = f'{os.environ.get("PATH", "")}:{DIRECTORIES}'
        self.driver = shutil.which('chromedriver', path=path)
        self.chromium = shutil.which(HEADLESS_SHELL) or shutil.which('chromium', path=path)
        if not self.driver or not self.chromium:
            hansa_testing.missing_tool('chromium is not installed; apt-get install chromium chromium-driver')
        self.process, self.session, self.directory = None, None, pathlib.Path(tempfile.mkdtemp(prefix='hansa-browser-'))
        self.port = hansa_testing.free_port()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        environment = {**os.environ, 'HOME': str(self.directory), 'TMPDIR': str(self.directory)}
        with open(self.directory / 'driver.log', 'wb') as log:
            self.process = subprocess.Popen(
                [self.driver, f'--port={self.port}'], stdout=log, stderr=log, env=environment
            )
        wait_for(self.ready, START_SECONDS, self.log)
        # The sandbox does not work as root, and only test pages are opened. Containers have little shared memory.
        # The driver makes the profile in TMPDIR. With --user-data-dir, the headless shell would open no page.
        arguments = [
            '--headless=new',
            '--no-sandbox',
            '--disable-dev-shm-usage',
            '--disable-gpu',
            '--no-first-run',
            '--window-size=1280,1400',
        ]
        options = {'binary': self.chromium, 'args': arguments}
        wanted = {
            'browserName': 'chrome',
            'goog:chromeOptions': options,
            'goog:loggingPrefs': {'browser': 'ALL'},
            'acceptInsecureCerts': True,
        }
        response = self.call('POST', '/session', {'capabilities': {'alwaysMatch': wanted}})
        self.session = response['sessionId']

    def stop(self):
        try:
            if self.session:
                self.call('DELETE', f'/session/{self.session}')
        except OSError, http.client.HTTPException, AssertionError:
            pass
        self.session = None
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def log(self):
        return (self.directory / 'driver.log').read_text(errors='replace')[-3000:]

    def ready(self):
        try:
            return self.call('GET', '/status')['ready']
        except OSError:
            return False

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection('127.0.0.1', self.port, timeout=60)
        try:
            text = None if body is None else json.dumps(body)
            connection.request(method, path, text, {'Content-Type': 'application/json'})
            response = connection.getresponse()
            value = json.loads(response.read())['value']
        finally:
            connection.close()
        assert response.status == 200, f'{method} {path}: {response.status} {value}'
        return value

    def open(self, url):
        self.call('POST', f'/session/{self.session}/url', {'url': url})

    def window(self):
        """Opens a new window, switches to it and returns its handle."""
        handle = self.call('POST', f'/session/{self.session}/window/new', {'type': 'window'})['handle']
        self.use(handle)
        return handle

    def current(self):
        return self.call('GET', f'/session/{self.session}/window')

    def use(self, handle):
        self.call('POST', f'/session/{self.session}/window', {'handle': handle})

    def run(self, script, *arguments):
        """Runs `script` as the body of a JavaScript function and returns its result."""
        return self.call('POST', f'/session/{self.session}/execute/sync', {'script': script, 'args': list(arguments)})

    def click(self, selector):
        """Clicks an element, and waits for the navigation that this starts."""
        found = self.call('POST', f'/session/{self.session}/element', {'using': 'css selector', 'value': selector})
        self.call('POST', f'/session/{self.session}/element/{found.popitem()[1]}/click', {})

    def wait_for_url(self, url):
        """Unlike a script, this wait is not interrupted by a navigation."""

        def current():
            return self.call('GET', f'/session/{self.session}/url')

        wait_for(lambda: current() == url, WAIT_SECONDS, lambda: f'{url} instead of {current()}')

    def console_messages(self):
        """Returns the console messages of the page since the last call, except for network errors."""
        entries = self.call('POST', f'/session/{self.session}/se/log', {'type': 'browser'})
        return [entry['message'] for entry in entries if entry.get('source') != 'network']

    def wait(self, script, *arguments, what, seconds=WAIT_SECONDS):
        """Polls `script` until it returns a truthy value, and returns that value."""
        result = [None]

        def satisfied():
            result[0] = self.run(script, *arguments)
            return bool(result[0])

        wait_for(
            satisfied,
            seconds,
            lambda: f'{what}\n{self.run("return document.body.innerText")[:3000]}\n{self.console_messages()}',
        )
        return result[0]


def wait_for(condition, seconds, explain):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f'timed out after {seconds} s waiting for: {explain()}'
        time.sleep(0.05)
