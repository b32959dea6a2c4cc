// Settings that the theme's search reads when it starts.
var __search = {
  // Punctuation is text, not query syntax: "--slow-ms" must find the option, not exclude it.
  transform(query) {
    const words = query.match(/[\p{L}\p{N}_]+/gu);
    return words ? words.join(" ") : "";
  },
};

if (location.protocol === "file:") {
  const offline = new URL("../search/offline.js", document.currentScript.src);
  document.write(`<script src="${offline}"></script>`);
}
