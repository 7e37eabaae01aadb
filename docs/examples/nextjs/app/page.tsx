import { startSync, startTierUpdate } from "@/app/actions";
import { Export } from "@/app/export";
import { Import } from "@/app/import";
import { JobForm } from "@/app/job-form";
import { Order } from "@/app/order";
import { customerCountAndSpending, latestReports } from "@/lib/db";

export const dynamic = "force-dynamic";

export default function Page() {
  return (
    <main>
      <h1>Shop: {customerCountAndSpending().customers} customers</h1>
      <section>
        <h2>Sync</h2>
        <p>Fetches the customers from a CRM that often fails, then sends a mail.</p>
        <p>Each user’s syncs run one at a time, and the CRM gets at most 5 calls a second.</p>
        <JobForm action={startSync}>
          <label>
            Mail to <input name="notify" type="email" defaultValue="ada@example.org" required />
          </label>
          <button type="submit">Sync</button>
        </JobForm>
      </section>
      <section>
        <h2>Loyalty tiers</h2>
        <p>Walks over all customers, and resumes if the worker is killed.</p>
        <JobForm action={startTierUpdate}>
          <button type="submit">Update tiers</button>
        </JobForm>
      </section>
      <section>
        <h2>Import</h2>
        <p>
          Adds the new customers of a file with the columns id, name and spent, then mails a report.
        </p>
        <Import />
      </section>
      <section>
        <h2>Export</h2>
        <p>Writes all customers to a CSV file.</p>
        <Export />
      </section>
      <section>
        <h2>Order</h2>
        <p>Charges the card, waits two seconds, waits for the approval, then ships.</p>
        <Order />
      </section>
      <section>
        <h2>Daily reports</h2>
        <p>Written at 9:00 in Tokyo. For one right now, use “Run now” on muster’s web page.</p>
        <ul>
          {latestReports().map(({ day, customers, spent }) => (
            <li key={day}>
              {day}: {customers} customers have spent ¥{spent.toLocaleString("en")}
            </li>
          ))}
        </ul>
      </section>
    </main>
  );
}
