/** Shows a text in which backquotes enclose commands. */
export const WithCode = ({ text }: { text: string }) => (
  <>{text.split('`').map((piece, index) => (index % 2 ? <code key={index}>{piece}</code> : piece))}</>
);
