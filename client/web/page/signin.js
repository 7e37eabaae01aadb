// The sign-in form, for a muster web with tokens. It exchanges a token for a session cookie.

import { callApi } from "./api.js";
import { PageHeading, html } from "./parts.js";
import { useState } from "./vendor/hooks.js";

export function SignIn() {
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
