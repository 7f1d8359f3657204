import { get } from './http';

export const examine = (language: string) => get('v3/admin/core/doctor', { language });

export const bundleAddress = 'v3/admin/core/bundle';
