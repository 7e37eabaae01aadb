import { currentAdmin, setAdminCookie } from "@/app/admin/session";

async function submit(form: FormData) {
  "use server";
  await setAdminCookie(String(form.get("name")), String(form.get("password")));
}

export default async function Admin() {
  const name = await currentAdmin();
  return (
    <main>
      <h1>Admin</h1>
      {name ? (
        <a href="/admin/jobs">Jobs</a>
      ) : (
        <form action={submit}>
          <label>
            Name <input name="name" required />
          </label>
          <label>
            Password <input name="password" type="password" required />
          </label>
          <button type="submit">Sign in</button>
        </form>
      )}
    </main>
  );
}
