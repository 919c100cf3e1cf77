/** A text that the browser stores. If the browser forbids that, the text is always empty. */
export function storedText(area: 'localStorage' | 'sessionStorage', name: string) {
  const key = `hansa.${name}`;
  return {
    get(): string {
      try {
        return window[area].getItem(key) ?? '';
      } catch {
        return '';
      }
    },
    set(text: string) {
      try {
        if (text) window[area].setItem(key, text);
        else window[area].removeItem(key);
      } catch (error) {
        console.warn('failed to store a setting', error);
      }
    },
  };
}
