// Parts of the line that tells how far a search is.
import { change } from "../route";
import { conditionsLike, searchOf } from "./search";

/** Up to here, the browser's own search is quick. */
const FEW_RECORDS = 10_000;

export const SearchBar = ({ done, total }: { done: number; total: number }) =>
  done < total ? <progress aria-label="Searched" value={done} max={total} /> : null;

export function SearchHint({ text, total }: { text: string; total: number }) {
  if (searchOf(text).where.length) return <span class="hint">Conditions are case-sensitive.</span>;
  if (total <= FEW_RECORDS) return null;
  return (
    <span class="hint">
      The node searches faster:{" "}
      {conditionsLike(text).map((filter, i) => [
        i > 0 && " or ",
        <button class="link condition" onClick={() => change({ filter })}>
          {filter}
        </button>,
      ])}
    </span>
  );
}
