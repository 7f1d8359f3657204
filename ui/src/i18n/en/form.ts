export const form = {
  form: {
    required: 'Enter a value.',
    tooLong: (limit: number) => `Enter at most ${limit} characters.`,
    tooManyBytes: (limit: number) => `Enter at most ${limit} bytes. A Chinese character counts as 3 bytes.`,
    number: (min: number, max: number) => `Enter a number from ${min} to ${max}.`,
    integer: (min: number, max: number) => `Enter a whole number from ${min} to ${max}.`,
    integerAtLeast: (min: number) => `Enter a whole number of at least ${min}.`,
    keyMissing: 'Each value needs a key.',
    keyRepeated: (key: string) => `The key “${key}” is listed twice.`,
    conflict: (theirs: string, mine: string) => `Another user changed this to ${theirs}. Save again to replace it with ${mine}.`,
    useTheirs: 'Keep their value',
    blank: 'no value',
    quoted: (text: string) => `“${text}”`,
    offline: 'Offline',
  },
};
