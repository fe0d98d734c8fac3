import { similarNames } from '@daybook/runtime/internal';
import type { Command } from 'commander';

/**
 * Makes a group refuse a word that names none of its commands, before any option is checked. Commander does so only for
 * groups without an action or a default command; the others would take the word as an argument.
 */
export function refuseUnknownCommands(group: Command): void {
  if (group.commands.length === 0) return;
  const parseOptions = group.parseOptions.bind(group);
  group.parseOptions = (words) => {
    const parsed = parseOptions(words);
    // Commander leaves the words of a default command unparsed.
    const optionAt = parsed.unknown.findIndex((one) => one.startsWith('-'));
    const operands = [...parsed.operands, ...parsed.unknown.slice(0, optionAt < 0 ? undefined : optionAt)];
    const isHelp = operands[0] === 'help';
    const word = operands[isHelp ? 1 : 0];
    const isKnown = group.commands.some((command) => [command.name(), ...command.aliases()].includes(word as string));
    if (word === undefined || isKnown || (!isHelp && operands.length <= argumentsCountOf(group))) return parsed;
    return group.error(`error: unknown command '${word}'\n${suggestionFor(group, word) ?? `(The commands are ${namesOf(group).join(', ')}.)`}`);
  };
}

function argumentsCountOf(group: Command): number {
  // Commander has no accessor for the default command.
  const { _defaultCommandName } = group as Command & { _defaultCommandName: string | null };
  return (group.commands.find((command) => command.name() === _defaultCommandName) ?? group).registeredArguments.length;
}

const namesOf = (group: Command): string[] => group.commands.map((command) => command.name());

/** Undefined if no command of the group resembles the word. */
export function suggestionFor(group: Command, word: string): string | undefined {
  const [nearest] = similarNames(word, namesOf(group), ({ length }) => Math.ceil(length * 0.4));
  return nearest && `(Did you mean ${nearest}?)`;
}
