/** The bundler copies an imported image, and the import is its URL. */
declare module "*.svg" {
  const url: string;
  export default url;
}

/** Missing from the declarations of TypeScript 4.8. */
interface CanvasPath {
  roundRect(x: number, y: number, width: number, height: number, radius: number): void;
}
