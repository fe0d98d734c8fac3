export {
  type AdminMethod,
  type AdminRequest,
  type AdminRoute,
  booleanField,
  booleanParameter,
  choiceParameter,
  numberParameter,
  objectBody,
  optionalNumber,
} from './admin-route.ts';
export { bookieRoutes } from './bookie-routes.ts';
export { garbageRoutes } from './garbage-routes.ts';
export { bookieHttpErrors } from './http-errors.ts';
