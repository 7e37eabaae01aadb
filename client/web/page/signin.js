// The sign-in form, for a muster web with tokens. It exchanges a token for a session cookie.
// Without tokens, a user who is not admitted sees the reason instead.

import { callApi } from "./api.js";
import { PageHeading, html } from "./parts.js";
import { store } from "./store.js";
import { capitalize } from "./text.js";
import { useState } from "./vendor/hooks.js";

/** Shows the text between backticks as code. @param {string} text */
const withCode = (text) =>
  text.split("`").map((part, i) => (i % 2 ? html`<code>${part}</code>` : part));

/** The parts of the server's message are the problem, and the ways to solve it. */
function Refusal() {
  const [problem, ...remedies] = store.refusal.split("; ");
  return html`
    <${PageHeading} title="Access denied" />
    <p>${problem}.</p>
    ${remedies.map((remedy) => html`<p>${withCode(capitalize(remedy))}.</p>`)}`;
}

export const SignIn = () => html`<${store.refusal ? Refusal : TokenForm} />`;

function TokenForm() {
  const [failure, setFailure] = useState("");
  const submit = async (/** @type {any} */ event) => {
    event.preventDefault();
    const token = event.target.token.value.trim();
    try {
      await callApi("POST", "session", {}, undefined, { Authorization: `Bearer ${token}` });
      location.reload();
    } catch (error) {
      setFailure(error instanceof Error ? error.message : String(error));
    }
  };
  return html`
    <${PageHeading} title="Sign in with a token" tab="Sign in" />
    <p>
      An administrator can create one: <code>muster web token NAME --role read --tokens FILE</code>
    </p>
    <form class="ask" onSubmit=${submit}>
      <input type="password" name="token" aria-label="Token" placeholder="muster_..." required
        autocomplete="current-password" />
      <button class="go">Sign in</button>
      ${failure && html`<span role="alert">${failure}</span>`}
    </form>`;
}
