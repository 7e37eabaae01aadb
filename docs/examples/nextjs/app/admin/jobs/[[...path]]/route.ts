// muster's web page, for those who have signed in.
import { page } from "muster-jobs";
import { currentAdmin } from "@/app/admin/session";

export const { GET, POST, PUT, DELETE } = page({
  base: "/admin/jobs",
  user: currentAdmin,
  token: process.env.MUSTER_PAGE_TOKEN,
});
