import { createRoot } from "react-dom/client";
import mark from "@/icons/healthy.svg";
import "@/styles/tokens.css";

const root = document.getElementById("root");
if (root) createRoot(root).render(<img src={mark} alt="Weir" width={32} />);
