import { Meter } from './parts.tsx';

interface ShareProps {
  label: string;
  text: string;
  share: number;
  /** The bar turns amber, and then red, as it fills. */
  isLimit?: boolean;
}

/** An amount with a bar below it. */
export function Share({ label, text, share, isLimit = false }: ShareProps) {
  const tone = !isLimit || share < 0.9 ? 'accent' : share < 1 ? 'warn' : 'bad';
  return (
    <div className="share">
      <span>{text}</span>
      <Meter label={label} share={Math.min(1, share)} tone={tone} />
    </div>
  );
}
