import type { Entries } from './entry.js';

export const CONFIG_WARNINGS: Entries<'CONFIG'> = {
  GWYH_CONFIG_UNKNOWN_VARIABLE: {
    cause:
      'An environment variable starts with `GWYH_`, but is not one that the package reads. The start fails if the ' +
      'instance lacks its `peers` or `keys` as a result.',
    remedy: 'Correct the name of the variable, or remove it.',
    see: 'options.md',
  },
  GWYH_CONFIG_UNKNOWN_CODE: {
    cause:
      '`mutedWarnings` contains a code that this release does not have. The other codes in the list are still ' +
      'muted.',
    remedy: 'Copy the code from the end of the log line, without the brackets.',
  },
  GWYH_CONFIG_NAME_SUSPICIOUS: {
    cause:
      'The name of the cluster or zone contains quotes, whitespace, an invisible character or a placeholder that ' +
      'was not replaced. Names are compared exactly as written. A placeholder for the cluster fails the start.',
    remedy: 'Correct the name on all instances at the same time.',
  },
  GWYH_CONFIG_ZONE_SPELLING: {
    cause: 'Two zone names differ only in case, quotes, whitespace or Unicode form. They are separate zones.',
    remedy: 'Use the same spelling on all instances.',
    see: '../operations/production.md#zones',
  },
  GWYH_CONFIG_KEY_SUSPICIOUS: {
    cause:
      'A cluster key is used as a passphrase, but looks like a mistake. It contains quotes, whitespace, invisible ' +
      'characters or JSON syntax, or it looks like a raw key without a correct prefix.',
    remedy: 'Replace the key by key rotation, because editing it would split a running cluster.',
    see: '../operations/deployment.md#key-rotation',
  },
  GWYH_CONFIG_PASSPHRASE_MEMORY: {
    cause:
      'Deriving a key from a passphrase takes 256 MiB for a moment, which exceeds the memory limit. The system ' +
      'may kill the process, so this warning also goes to stderr.',
    remedy: 'Raise the limit, or use a `hex:` key, which needs no such memory.',
    see: '../operations/deployment.md#cluster-keys',
  },
  GWYH_CONFIG_KEY_FILE_IGNORED: {
    cause:
      'Both `GWYH_KEYS` and `GWYH_KEYS_FILE` are set. The file is ignored, so rotating its keys has no effect. ' +
      'This fails the start if the file has other keys than `GWYH_KEYS`.',
    remedy: 'Set only one of the two variables.',
  },
  GWYH_CONFIG_KEY_FILE_UNREADABLE: {
    cause:
      'The key file could not be reloaded, because it is missing, unreadable or invalid. The instance keeps its ' +
      'current keys.',
    remedy: 'Repair the file before the instance restarts.',
  },
  GWYH_CONFIG_KEYS_REPLACED: {
    cause:
      'The key file was reloaded and contains none of the previous keys. This instance cannot connect to instances ' +
      'that have only those keys.',
    remedy: 'Add the new key on all instances before you remove the old one.',
    see: '../operations/deployment.md#key-rotation',
  },
};
