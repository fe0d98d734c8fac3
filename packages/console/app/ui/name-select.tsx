import type { ReactElement } from 'react';

interface NameSelectProps {
  label?: string;
  names: readonly string[] | undefined;
  chosen: string | undefined;
  choose(name: string): void;
}

/** Shows no name while the chosen one is not among them. A plain `select` would show the first. */
export function NameSelect({ label, names = [], chosen = '', choose }: NameSelectProps): ReactElement {
  const isListed = names.includes(chosen);
  return (
    <select aria-label={label} value={isListed ? chosen : ''} onChange={({ target }) => choose(target.value)}>
      {!isListed && (
        <option value="" disabled>
          Choose…
        </option>
      )}
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
