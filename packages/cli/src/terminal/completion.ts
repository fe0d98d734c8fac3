import { Argument, Command } from 'commander';

const shells = ['bash', 'zsh', 'fish'] as const;

/** Prints a script that completes commands and options; it is made from the commands themselves. */
export function command(): Command {
  return new Command('completion')
    .description('Print a shell completion script.')
    .addArgument(new Argument('<shell>').choices([...shells]))
    .addHelpText('after', '\nbash: source <(daybook completion bash)\nzsh:  source <(daybook completion zsh)\nfish: daybook completion fish | source')
    .action((shell: (typeof shells)[number], _options: unknown, { parent }: Command) => {
      process.stdout.write(scriptOf(shell, wordsOf(parent as Command)));
    });
}

/** By the words typed so far, ` admin topics`, what may follow. */
type Words = ReadonlyMap<string, readonly string[]>;

function wordsOf(root: Command): Words {
  const words = new Map<string, readonly string[]>();
  const visit = (parent: Command, path: string): void => {
    const options = parent.options.flatMap(({ long }) => long ?? []);
    words.set(path, [...parent.commands.map((child) => child.name()), ...options, '--help']);
    for (const child of parent.commands) visit(child, `${path} ${child.name()}`);
  };
  visit(root, '');
  return words;
}

function scriptOf(shell: (typeof shells)[number], words: Words): string {
  if (shell === 'fish') {
    const lines = [...words].map(([path, next]) => `complete -c daybook -n '__daybook_at "${path.trim()}"' -f -a '${next.join(' ')}'`);
    return `function __daybook_at
  set -l words (commandline -opc)[2..]
  test "$(string join ' ' -- (string match -v -- '-*' $words))" = "$argv[1]"
end
${lines.join('\n')}
`;
  }
  const cases = [...words].map(([path, next]) => `    '${path}') echo '${next.join(' ')}' ;;`);
  const start = shell === 'zsh' ? 'autoload -U +X bashcompinit && bashcompinit\n' : '';
  return `${start}_daybook_words() {
  case "$1" in
${cases.join('\n')}
  esac
}
_daybook() {
  local path='' word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [ -n "$(_daybook_words "$path $word")" ]; then path="$path $word"; fi
  done
  COMPREPLY=($(compgen -W "$(_daybook_words "$path")" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _daybook daybook
`;
}
