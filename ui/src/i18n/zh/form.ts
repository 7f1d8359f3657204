import type { Dictionary } from '../dictionary';

export const form: Pick<Dictionary, 'form'> = {
  form: {
    required: '请填写此项。',
    tooLong: (limit) => `最多可输入 ${limit} 个字符。`,
    tooManyBytes: (limit) => `最多 ${limit} 字节，一个汉字占 3 字节。`,
    number: (min, max) => `请输入 ${min} 到 ${max} 之间的数字。`,
    integer: (min, max) => `请输入 ${min} 到 ${max} 之间的整数。`,
    integerAtLeast: (min) => `请输入不小于 ${min} 的整数。`,
    keyMissing: '每个值都必须有对应的键。',
    keyRepeated: (key) => `键“${key}”重复。`,
    conflict: (theirs, mine) => `其他用户已将此项改为${theirs}。再次保存会将其替换为${mine}。`,
    useTheirs: '保留对方的值',
    blank: '空值',
    quoted: (text) => `“${text}”`,
    offline: '离线',
  },
};
