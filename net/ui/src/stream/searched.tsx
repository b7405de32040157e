// Parts of the line that tells how far a search is.
import { literal } from "../format";
import { change } from "../route";
import { conditionsLike, searchOf, wordsAsConditions } from "./search";

/** Up to here, the browser's own search is quick. */
const FEW_RECORDS = 10_000;

export const SearchBar = ({ done, total }: { done: number; total: number }) =>
  done < total ? <progress aria-label="Searched" value={done} max={total} /> : null;

const Offer = ({ filter }: { filter: string }) => (
  <button class="link condition" onClick={() => change({ filter })}>
    {filter}
  </button>
);

type HintProps = { text: string; total: number; found: number; isOver: boolean; warning: string };

export function SearchHint({ text, total, found, isOver, warning }: HintProps) {
  const { where } = searchOf(text);
  const isSlow = !where.length && total > FEW_RECORDS;
  // A misread condition finds nothing, or with != too much.
  const isDoubtful = found ? where.some((one) => /^[^=]*!=/.test(one)) : isOver || !isSlow;
  const compares = isDoubtful && /\w\s*[<>]=?\s*-?\d/.test(text);
  const meant = isDoubtful && !compares && wordsAsConditions(text);
  return (
    <>
      <span class="hint warn" role="status">
        {/* The node's advice for joined conditions is for those who write the URL. */}
        {(meant || compares) && warning.includes("repeat where") ? "" : literal(warning)}
      </span>
      {compares ? (
        <span class="hint warn">A search cannot compare numbers. Conditions have =, !=, ^= or *=.</span>
      ) : meant ? (
        <span class="hint">
          {where.length
            ? `This was read as ${where.map((one) => literal(one.replace(/=(.*)/s, "=“$1”"))).join(", ")}.`
            : "This was searched for as one text."}{" "}
          Did you mean <Offer filter={meant} />?
        </span>
      ) : where.length ? (
        <span class="hint">Conditions are case-sensitive.</span>
      ) : (
        isSlow && (
          <span class="hint">
            The node searches faster: {conditionsLike(text).map((one, i) => [i > 0 && " or ", <Offer filter={one} />])}
          </span>
        )
      )}
    </>
  );
}
