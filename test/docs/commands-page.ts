import { type Command, Help, type Option } from 'commander';
import { prose, table } from './markdown.ts';

/** An option that this many commands have in the same words is described once. */
const sharedCountMin = 4;

const help = new Help();
const rowOf = (option: Option): string[] => [`\`${option.flags}\``, help.optionDescription(option)];
const keyOf = (option: Option): string => rowOf(option).join(' ');
const optionsOf = (command: Command): Option[] => command.options.filter(({ hidden }) => !hidden);

type Named = readonly [name: string, command: Command];

function withDescendants(name: string, command: Command): Named[] {
  const children = help.visibleCommands(command).filter((child) => command.commands.includes(child));
  return [[name, command], ...children.flatMap((child) => withDescendants(`${name} ${child.name()}`, child))];
}

/** The page of all commands, from their `--help`. `shell` stands for the command of that name, which builds its tree only when it runs. */
export function commandsPage(program: Command, shell: Command): string {
  const commands = program.commands.flatMap((command) => withDescendants(`daybook ${command.name()}`, command.name() === 'shell' ? shell : command));
  const wordings = [
    ...Map.groupBy(
      commands.flatMap(([, command]) => optionsOf(command)),
      keyOf,
    ).values(),
  ];
  const frequent = wordings.filter(({ length }) => length >= sharedCountMin).sort((a, b) => b.length - a.length);
  // Of several wordings of one flag, only the most frequent is shared.
  const shared = Array.from(Map.groupBy(frequent.flat(), ({ long }) => String(long)).values(), ([first]) => first as Option);
  shared.sort((a, b) => (a.name() < b.name() ? -1 : 1));
  const sharedKeys = new Set(shared.map(keyOf));
  return `# Commands

Generated from each command's \`--help\` by \`npm run docs\`; do not edit. [Command line](cli.md) explains installation, input and exit codes.

## Shared options

Each command below names those that it takes.

${table(['Option', 'Description'], shared.map(rowOf))}
${commands.map((named) => sectionOf(named, sharedKeys)).join('\n')}`;
}

function sectionOf([name, command]: Named, sharedKeys: ReadonlySet<string>): string {
  const isShared = (option: Option): boolean => sharedKeys.has(keyOf(option));
  const options = optionsOf(command);
  const rows = [
    ...command.registeredArguments.map((one) => [`\`${one.name()}\``, help.argumentDescription(one)]).filter(([, text]) => text !== ''),
    ...options.filter((option) => !isShared(option)).map(rowOf),
  ];
  const list = (label: string, words: string[]): string => (words.length === 0 ? '' : `${label}: \`${words.join('`, `')}\`.\n`);
  const description = prose(command.description()).replace(/^[a-z]/, (letter) => letter.toUpperCase());
  const notes = textAfterHelp(command);
  return [
    `${name.split(' ').length === 2 ? '##' : '###'} ${name}\n`,
    `\`${name} ${command.usage()}\`\n`,
    description && `${description.replace(/\.?$/, '.')}\n`,
    list('Aliases', command.aliases()),
    rows.length === 0 ? '' : table(['Argument or option', 'Description'], rows),
    list(
      'Shared options',
      options.filter(isShared).map(({ long }) => String(long)),
    ),
    notes && `\`\`\`\n${notes}\n\`\`\`\n`,
  ]
    .filter((part) => part !== '')
    .join('\n');
}

/** The examples and notes. Commander has no accessor for them. */
function textAfterHelp(command: Command): string {
  let text = '';
  command.configureOutput({
    writeOut: (part) => {
      text += part;
    },
  });
  command.outputHelp();
  return text.slice(command.helpInformation().length).replace(/^\n+/, '').trimEnd();
}
